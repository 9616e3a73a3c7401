// SPDX-License-Identifier: MIT
package holdfast.internal.spring.hibernate;

import holdfast.internal.jdbc.Database;
import java.lang.ref.WeakReference;
import java.sql.Connection;
import java.util.Collections;
import java.util.Map;
import java.util.Set;
import java.util.WeakHashMap;
import org.hibernate.ConnectionReleaseMode;
import org.hibernate.LockMode;
import org.hibernate.engine.spi.EntityEntry;
import org.hibernate.engine.spi.SessionImplementor;
import org.hibernate.event.spi.FlushEntityEvent;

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

    private Connection connection;
    private String address;

    /** A session that gives its connection back may get the next one from another tenant's database or schema. */
    void noteConnection(SessionImplementor session) {
        var logical = session.getJdbcCoordinator().getLogicalConnection();
        if (logical.getConnectionHandlingMode().getReleaseMode() == ConnectionReleaseMode.ON_CLOSE) return;
        if (!logical.isPhysicallyConnected() || logical.getPhysicalConnection() == connection) return;
        connection = logical.getPhysicalConnection();
        String present = Database.addressOf(connection);
        if (address != null && !address.equals(present)) {
            HibernateEntity.loadedIn(session).forEach(each -> addresses.putIfAbsent(each.entry(), address));
        }
        address = present;
    }

    void noteNativeQuery(EntityEntry entry) {
        ofNativeQueries.add(entry);
    }

    void noteFlush(FlushEntityEvent event) {
        EntityEntry entry = event.getEntityEntry();
        if (entry.getLockMode() == LockMode.WRITE) written.add(entry);
        else if (event.getDirtyProperties() != null)
            statesBeforeUpdate.putIfAbsent(entry, new WeakReference<>(entry.getLoadedState()));
    }

    boolean isOfNativeQuery(HibernateEntity entity) {
        return ofNativeQueries.contains(entity.entry());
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
