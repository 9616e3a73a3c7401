// SPDX-License-Identifier: MIT
package holdfast.internal.spring.hibernate;

import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Set;
import java.util.function.IntPredicate;
import org.hibernate.Hibernate;
import org.hibernate.LockMode;
import org.hibernate.collection.spi.PersistentCollection;
import org.hibernate.engine.spi.EntityEntry;
import org.hibernate.engine.spi.EntityKey;
import org.hibernate.engine.spi.SessionImplementor;
import org.hibernate.engine.spi.Status;
import org.hibernate.event.spi.EventSource;
import org.hibernate.event.spi.RefreshContext;
import org.hibernate.persister.entity.EntityPersister;
import org.hibernate.type.CollectionType;
import org.hibernate.type.ComponentType;
import org.hibernate.type.Type;

/** One entity of a session of Hibernate. */
final class HibernateEntity {
    static final Set<LockMode> PESSIMISTIC = Set.of(
            LockMode.PESSIMISTIC_READ,
            LockMode.PESSIMISTIC_WRITE,
            LockMode.PESSIMISTIC_FORCE_INCREMENT,
            LockMode.UPGRADE_NOWAIT,
            LockMode.UPGRADE_SKIPLOCKED);

    final Object object;
    final EntityPersister persister;
    final Object id;
    final EntityKey key;

    private final SessionImplementor session;

    /** A collection in the entity's attribute of this index, which may be an embedded value. */
    record Plural(int attribute, CollectionType type, Object value) {
        boolean isLoaded() {
            return value != null && value != HibernateValues.UNFETCHED && Hibernate.isInitialized(value);
        }

        boolean isChanged() {
            return value instanceof PersistentCollection<?> collection && collection.isDirty();
        }
    }

    HibernateEntity(SessionImplementor session, Object object, EntityEntry entry) {
        this.session = session;
        this.object = object;
        persister = entry.getPersister();
        id = entry.getId();
        key = entry.getEntityKey();
    }

    /** Returns the session's entities that have a row. */
    static List<HibernateEntity> allOf(SessionImplementor session) {
        List<HibernateEntity> entities = new ArrayList<>();
        for (var each : session.getPersistenceContextInternal().reentrantSafeEntityEntries()) {
            if (hasRow(each.getValue())) entities.add(new HibernateEntity(session, each.getKey(), each.getValue()));
        }
        return entities;
    }

    /**
     * Leaves out the entities that bytecode enhancement has made in place of proxies, and that are still empty, and
     * those that {@link #forget} has hidden.
     */
    static List<HibernateEntity> loadedIn(SessionImplementor session) {
        return allOf(session).stream()
                .filter(each -> Hibernate.isInitialized(each.object) && each.canBeFound())
                .toList();
    }

    static boolean hasRow(EntityEntry entry) {
        boolean isManaged = entry.getStatus() == Status.MANAGED || entry.getStatus() == Status.READ_ONLY;
        return isManaged && entry.isExistsInDatabase();
    }

    /** A reload replaces the entry. It is null once the entity is detached. */
    EntityEntry entry() {
        return session.getPersistenceContextInternal().getEntry(object);
    }

    boolean isManaged() {
        EntityEntry entry = entry();
        return entry != null && hasRow(entry);
    }

    private boolean canBeFound() {
        return session.getPersistenceContextInternal().getEntity(key) == object;
    }

    /** The session no longer finds the entity by its id. It stays managed, or a change or removal would be ignored. */
    void forget() {
        session.getPersistenceContextInternal().removeEntityHolder(key);
    }

    /** Tells whether this transaction has written the row, which is locked since then. */
    boolean isWritten() {
        return entry().getLockMode() == LockMode.WRITE;
    }

    boolean isLockedByProgram() {
        return PESSIMISTIC.contains(entry().getLockMode());
    }

    boolean mayHaveUnsavedElements() {
        return collections().stream().anyMatch(each -> each.isLoaded() || each.isChanged());
    }

    boolean isReadOnly() {
        return entry().getLoadedState() == null;
    }

    Object[] values() {
        return persister.getValues(object);
    }

    /** Returns the values as they were read or last saved. */
    Object[] savedValues() {
        if (!isReadOnly()) return entry().getLoadedState();
        Object[] saved = values();
        Object[] loaded = HibernateInternals.historyOf(session).readOnlyStateOf(this);
        for (int i = 0; loaded != null && i < saved.length; i++) {
            if (loaded[i] != HibernateValues.UNFETCHED) saved[i] = loaded[i];
        }
        return saved;
    }

    /** Tells whether the program has made a change that Hibernate will never save, and a reload would discard. */
    boolean isChangedButReadOnly() {
        return isReadOnly()
                && new HibernateValues(session).areKnownToDiffer(persister.getPropertyTypes(), savedValues(), values());
    }

    /** Hibernate drops its copy of the values when the program makes a loaded entity read-only. */
    boolean hasLostSavedValues() {
        return isReadOnly()
                && persister.isMutable()
                && HibernateInternals.historyOf(session).readOnlyStateOf(this) == null;
    }

    /** Returns the indexes of the attributes that Hibernate would save. */
    int[] dirtyAttributes() {
        if (isReadOnly()) return new int[0];
        int[] dirty = persister.findDirty(values(), savedValues(), object, session);
        return dirty == null ? new int[0] : dirty;
    }

    /** Returns the values that the database has now, or null if the row is deleted. */
    Object[] readRow() {
        return persister.getDatabaseSnapshot(id, session);
    }

    /** Tells whether the row is deleted, or differs by more than the session's own writes can explain. */
    boolean hasRival() {
        return rowDiffers(i -> true);
    }

    boolean hasRivalIn(int[] attributes) {
        return rowDiffers(i -> Arrays.stream(attributes).anyMatch(each -> each == i));
    }

    /** Hibernate's own test has false alarms, as for converted values. So a copy of the entity must confirm each. */
    private boolean rowDiffers(IntPredicate counts) {
        Object[] row = readRow();
        if (row == null) return true;
        int[] modified = persister.findModified(row, savedValues(), object, session);
        if (modified == null) return false;
        try (HibernateCopies copies = new HibernateCopies(session)) {
            copies.read(List.of(this));
            HibernateEntity copy = copies.of(this);
            Object[] present = copy == null ? row : copy.savedValues();
            HibernateRivals rivals = new HibernateRivals(new HibernateValues(session), this);
            return Arrays.stream(modified).filter(counts).anyMatch(i -> rivals.haveChanged(i, present[i]));
        }
    }

    Object version() {
        return entry().getVersion();
    }

    /** Hibernate 6 and 7 have no common method for this index. */
    int versionAttribute() {
        return persister.getVersionMapping().getVersionAttribute().getStateArrayPosition();
    }

    /** Tells whether the entity has the values of a version that no lock has accepted. */
    boolean hasOldVersion() {
        return persister.isVersioned() && !isReadOnly() && !isSameVersion(version(), savedValues()[versionAttribute()]);
    }

    /** Returns null if the row is deleted. */
    Object readVersion() {
        return persister.getCurrentVersion(id, session);
    }

    @SuppressWarnings("unchecked")
    boolean isLaterThan(HibernateEntity copy) {
        return version() instanceof Comparable<?> own
                && copy.version() != null
                && ((Comparable<Object>) own).compareTo(copy.version()) > 0;
    }

    boolean isSameVersion(Object one, Object other) {
        Type type = persister.getVersionType();
        return type == null || type.isEqual(one, other);
    }

    /** Returns the entity's collections, always in the same order. */
    List<Plural> collections() {
        List<Plural> collections = new ArrayList<>();
        if (!persister.hasCollections()) return collections;
        Type[] types = persister.getPropertyTypes();
        Object[] values = persister.getValues(object);
        for (int i = 0; i < types.length; i++) addCollections(i, types[i], values[i], collections);
        return collections;
    }

    private static void addCollections(int attribute, Type type, Object value, List<Plural> collections) {
        if (type instanceof CollectionType plural) collections.add(new Plural(attribute, plural, value));
        if (!(type instanceof ComponentType embedded)) return;
        Type[] types = embedded.getSubtypes();
        Object[] parts = embedded.getPropertyValues(value == HibernateValues.UNFETCHED ? null : value);
        for (int i = 0; i < types.length; i++) addCollections(attribute, types[i], parts[i], collections);
    }

    /** Returns this entity's collection in the place of that one, which is an earlier one or another entity's. */
    Object valueOf(Plural other) {
        return collections().stream()
                .filter(each -> each.type() == other.type())
                .findFirst()
                .orElseThrow()
                .value();
    }

    /** Reads the entity again, unless the context has it. Cascades also leave out the entities of the context. */
    void reload(RefreshContext handled) {
        ((EventSource) session).refresh(persister.getEntityName(), object, handled);
        if (isManaged() && isReadOnly()) HibernateInternals.historyOf(session).noteReadOnly(entry(), object);
    }

    @Override
    public String toString() {
        return persister.getEntityName() + " " + id;
    }
}
