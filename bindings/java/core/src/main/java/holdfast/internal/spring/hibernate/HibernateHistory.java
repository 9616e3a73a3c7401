// SPDX-License-Identifier: MIT
package holdfast.internal.spring.hibernate;

import holdfast.internal.jdbc.Database;
import java.lang.ref.WeakReference;
import java.sql.Connection;
import java.util.Collections;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.WeakHashMap;
import org.hibernate.ConnectionReleaseMode;
import org.hibernate.LockMode;
import org.hibernate.SessionEventListener;
import org.hibernate.collection.spi.PersistentCollection;
import org.hibernate.engine.spi.EntityEntry;
import org.hibernate.engine.spi.SessionImplementor;
import org.hibernate.event.spi.FlushEntityEvent;
import org.hibernate.type.Type;

/**
 * Where the values of one session's entities have come from, if not from their rows in the present database. A reload
 * replaces an entity's entry, and so ends its history.
 */
final class HibernateHistory {
    private final Set<EntityEntry> ofNativeQueries = Collections.newSetFromMap(new WeakHashMap<>());
    private final Set<EntityEntry> written = Collections.newSetFromMap(new WeakHashMap<>());
    /** Hibernate may drop the update that it has planned before a query. If it sends it, it replaces this state. */
    private final Map<EntityEntry, WeakReference<Object>> statesBeforeUpdate = new WeakHashMap<>();
    /** The addresses of the entities from before the latest change of database. */
    private final Map<EntityEntry, String> addresses = new WeakHashMap<>();

    /** Hibernate keeps no copy of a read-only entity's values, but the program can change them all the same. */
    private final Map<EntityEntry, Object[]> readOnlyStates = new WeakHashMap<>();

    private final Map<EntityEntry, Object> versionsOfInnerTransactions = new WeakHashMap<>();

    /** For each entity with a {@link HibernateNewVersion}, the objects that it got for the rivals' attributes. */
    private final Map<EntityEntry, Map<Integer, Object>> valuesOfRivals = new WeakHashMap<>();

    /**
     * The entries of the entities and collections that the present transaction has loaded with FOR UPDATE, and of the
     * entities from its native queries. Null before the session's first.
     */
    private Set<Object> ofLockingReads;

    /** Until then, the session has updated no row that it had not inserted or locked at the load. */
    private boolean hasFlushedUnlocked;

    private Connection connection;
    private Object choice;
    private String address;

    /** A session may get its next connection from another tenant's database or schema. */
    void noteConnection(SessionImplementor session) {
        var logical = session.getJdbcCoordinator().getLogicalConnection();
        if (logical.isPhysicallyConnected() && logical.getPhysicalConnection() != connection) noteTenant(session);
    }

    /** Like {@link #noteConnection}, but it also notices another database or schema on the same connection. */
    void noteTenant(SessionImplementor session) {
        var logical = session.getJdbcCoordinator().getLogicalConnection();
        if (!logical.isPhysicallyConnected()) return;
        Object chosen = Database.choiceOn(logical.getPhysicalConnection());
        if (logical.getPhysicalConnection() == connection && Objects.equals(chosen, choice)) return;
        connection = logical.getPhysicalConnection();
        choice = chosen;
        boolean isKept = logical.getConnectionHandlingMode().getReleaseMode() == ConnectionReleaseMode.ON_CLOSE;
        String present = choice + (isKept ? "" : " " + Database.addressOf(connection));
        if (address != null && !address.equals(present)) {
            HibernateEntity.loadedIn(session).forEach(each -> addresses.putIfAbsent(each.entry(), address));
        }
        address = present;
    }

    void noteReadOnly(EntityEntry entry, Object entity) {
        Object[] state = entry.getPersister().getValues(entity);
        Type[] types = entry.getPersister().getPropertyTypes();
        for (int i = 0; i < state.length; i++) {
            if (state[i] == null || state[i] == HibernateValues.UNFETCHED || !types[i].isMutable()) continue;
            state[i] = types[i].deepCopy(state[i], entry.getPersister().getFactory());
        }
        readOnlyStates.put(entry, state);
    }

    /** Returns null unless the entity was read-only when it was loaded. */
    Object[] readOnlyStateOf(HibernateEntity entity) {
        return readOnlyStates.get(entity.entry());
    }

    void noteInnerTransaction(EntityEntry entry, Object version) {
        versionsOfInnerTransactions.put(entry, version);
    }

    /** Returns the version that an inner transaction of this thread has given the row since the load, or null. */
    Object versionOfInnerTransaction(HibernateEntity entity) {
        return versionsOfInnerTransactions.get(entity.entry());
    }

    void noteValuesOfRivals(HibernateEntity entity, Map<Integer, Object> values) {
        valuesOfRivals.put(entity.entry(), values);
    }

    /** Returns null unless a lock has followed a new version, and knows what has changed. */
    Map<Integer, Object> valuesOfRivals(HibernateEntity entity) {
        return valuesOfRivals.get(entity.entry());
    }

    void noteLockingRead(SessionImplementor session, PersistentCollection<?> collection) {
        noteUntilEnd(session, session.getPersistenceContextInternal().getCollectionEntry(collection));
    }

    void noteLockingRead(SessionImplementor session, EntityEntry entry) {
        noteUntilEnd(session, entry);
    }

    private void noteUntilEnd(SessionImplementor session, Object entry) {
        if (ofLockingReads == null) {
            ofLockingReads = Collections.newSetFromMap(new WeakHashMap<>());
            session.addEventListeners(new AtEnd(ofLockingReads::clear));
        }
        ofLockingReads.add(entry);
    }

    private record AtEnd(Runnable action) implements SessionEventListener {
        @Override
        public void transactionCompletion(boolean successful) {
            action.run();
        }
    }

    boolean isOfLockingRead(SessionImplementor session, Object value) {
        return ofLockingReads != null
                && value instanceof PersistentCollection<?> collection
                && ofLockingReads.contains(
                        session.getPersistenceContextInternal().getCollectionEntry(collection));
    }

    boolean isOfLockingRead(EntityEntry entry) {
        return ofLockingReads != null && ofLockingReads.contains(entry) && !ofNativeQueries.contains(entry);
    }

    /** Call it for an entity that is not of a locking read. Hibernate gives an updated entity the same lock mode. */
    boolean isKnownToBeInserted(HibernateEntity entity) {
        return entity.isWritten() && !hasFlushedUnlocked;
    }

    void noteNativeQuery(SessionImplementor session, EntityEntry entry) {
        ofNativeQueries.add(entry);
        if (session.isTransactionInProgress()) noteUntilEnd(session, entry);
    }

    void noteFlush(FlushEntityEvent event) {
        EntityEntry entry = event.getEntityEntry();
        hasFlushedUnlocked |= entry.getLockMode() != LockMode.WRITE && !isOfLockingRead(entry);
        if (entry.getLockMode() == LockMode.WRITE) written.add(entry);
        else if (event.getDirtyProperties() != null)
            statesBeforeUpdate.putIfAbsent(entry, new WeakReference<>(entry.getLoadedState()));
    }

    boolean isOfNativeQuery(HibernateEntity entity) {
        return ofNativeQueries.contains(entity.entry());
    }

    boolean isOfNativeQueryInTransaction(HibernateEntity entity) {
        return isOfNativeQuery(entity) && ofLockingReads != null && ofLockingReads.contains(entity.entry());
    }

    boolean isOfOtherDatabase(HibernateEntity entity) {
        String own = addresses.get(entity.entry());
        return own != null && !own.equals(address);
    }

    /** Tells whether the session has saved the entity since its load. */
    boolean hasWritten(HibernateEntity entity) {
        EntityEntry entry = entity.entry();
        WeakReference<Object> state = statesBeforeUpdate.get(entry);
        return entity.isWritten()
                || written.contains(entry)
                || (state != null && state.get() != entry.getLoadedState());
    }
}
