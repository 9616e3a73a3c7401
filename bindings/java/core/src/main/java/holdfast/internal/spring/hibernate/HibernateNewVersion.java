// SPDX-License-Identifier: MIT
package holdfast.internal.spring.hibernate;

import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.stream.IntStream;
import org.hibernate.LockMode;
import org.hibernate.engine.spi.EntityEntry;
import org.hibernate.engine.spi.SessionImplementor;
import org.hibernate.type.Type;

/**
 * An entity whose row has a new version that the lock has not named. It gets the new values, but the session keeps the
 * old version, so a write fails as it would without the reload.
 *
 * <p>That must also hold for a write that repeats the rival's, such as a second "paid", which Hibernate would take for
 * no change. Such a write shows only as another object in the attribute. So it does not show in a primitive, an enum,
 * a null or a mutable value, and there the lock must fail.
 *
 * @param attributes those that the rival has changed
 */
record HibernateNewVersion(
        SessionImplementor session,
        HibernateEntity entity,
        Object oldVersion,
        Object newVersion,
        List<Integer> attributes) {
    /** For the program's own change of the row. */
    static HibernateNewVersion ofOwnWork(SessionImplementor session, HibernateEntity entity, HibernateEntity copy) {
        return new HibernateNewVersion(session, entity, entity.version(), copy.version(), List.of());
    }

    /** Returns null if a write might not show. */
    static HibernateNewVersion of(SessionImplementor session, HibernateEntity entity, HibernateEntity copy) {
        Map<Integer, Object> earlier =
                entity.hasOldVersion() ? HibernateInternals.historyOf(session).valuesOfRivals(entity) : Map.of();
        if (entity.isReadOnly() || earlier == null || isAssigned(entity, earlier)) return null;
        Type[] types = entity.persister.getPropertyTypes();
        HibernateValues values = new HibernateValues(session);
        List<Integer> changed = IntStream.range(0, types.length)
                .filter(i -> i != entity.versionAttribute() && canBeSaved(entity, i))
                .filter(i -> earlier.containsKey(i)
                        || !values.isSame(types[i], entity.savedValues()[i], copy.savedValues()[i]))
                .boxed()
                .toList();
        try (HibernateCopies copies = new HibernateCopies(session)) {
            copies.read(List.of(entity));
            HibernateEntity second = copies.of(entity);
            if (second == null || !entity.isSameVersion(copy.version(), second.version())) return null;
            if (!changed.stream().allMatch(i -> showsWrite(types[i], i, copy, second))) return null;
        }
        return new HibernateNewVersion(session, entity, entity.version(), copy.version(), changed);
    }

    /** Hibernate ignores a write to a basic attribute that it may not update, and then checks no version either. */
    private static boolean canBeSaved(HibernateEntity entity, int attribute) {
        Type type = entity.persister.getPropertyTypes()[attribute];
        return type.isAssociationType()
                || type.isComponentType()
                || entity.persister.getPropertyUpdateability()[attribute];
    }

    /** Each load must give the attribute an object of its own, which stays until it is assigned. */
    private static boolean showsWrite(Type type, int attribute, HibernateEntity copy, HibernateEntity second) {
        if (type.isMutable() || type.isAssociationType() || type.isComponentType()) return false;
        Object value = copy.values()[attribute];
        return value == copy.values()[attribute] && value != second.values()[attribute];
    }

    /** Follows the reload. Returns false if that has met yet another version, whose changes are unknown. */
    boolean forbidWrites() {
        boolean isKnown = entity.isSameVersion(newVersion, entity.version());
        keepOldVersion(entity, oldVersion);
        Object[] given = entity.values();
        Map<Integer, Object> ofRivals = new HashMap<>();
        attributes.forEach(i -> ofRivals.put(i, given[i]));
        if (isKnown) HibernateInternals.historyOf(session).noteValuesOfRivals(entity, ofRivals);
        String problem = "its row has a new version; repeat the whole request, or load the entity under the lock. "
                + "To accept a new version, name the class in the lock's refresh";
        session.addEventListeners(new HibernateWriteCheck(entity, this::isWritten, problem));
        return isKnown;
    }

    /** The program's own refresh, or a lock that names the class, accepts the new version. */
    private boolean isWritten() {
        if (!entity.isSameVersion(oldVersion, entity.version())) return false;
        Map<Integer, Object> given = HibernateInternals.historyOf(session).valuesOfRivals(entity);
        return given == null || isAssigned(entity, given) || entity.dirtyAttributes().length > 0;
    }

    private static boolean isAssigned(HibernateEntity entity, Map<Integer, Object> given) {
        Object[] present = entity.values();
        return given.entrySet().stream().anyMatch(each -> present[each.getKey()] != each.getValue());
    }

    /** Hibernate checks an update, a deletion and a lock against the version in its entry, and not in the entity. */
    static void keepOldVersion(HibernateEntity entity, Object oldVersion) {
        EntityEntry entry = entity.entry();
        LockMode mode = entry.getLockMode();
        Object present = entry.getVersion();
        entry.forceLocked(entity.object, oldVersion);
        entry.setLockMode(mode);
        entry.getLoadedState()[entity.versionAttribute()] = present;
        entity.persister.setValue(entity.object, entity.versionAttribute(), present);
    }
}
