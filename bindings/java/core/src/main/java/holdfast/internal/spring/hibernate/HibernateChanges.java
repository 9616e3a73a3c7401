// SPDX-License-Identifier: MIT
package holdfast.internal.spring.hibernate;

import holdfast.internal.spring.hibernate.HibernateEntity.Plural;
import holdfast.internal.spring.hibernate.HibernateSnapshot.Latest;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Collection;
import java.util.List;
import java.util.function.Supplier;
import org.hibernate.FlushMode;
import org.hibernate.collection.spi.PersistentCollection;
import org.hibernate.engine.spi.SelfDirtinessTracker;
import org.hibernate.engine.spi.SessionImplementor;
import org.hibernate.type.ComponentType;
import org.hibernate.type.Type;

/**
 * The unsaved changes of a session. Hibernate takes each converted value without equals() for a change. This class does
 * not, and never saves such a value, which may be older than the row's.
 */
final class HibernateChanges {
    private final SessionImplementor session;
    private final List<Runnable> setAside = new ArrayList<>();

    HibernateChanges(SessionImplementor session) {
        this.session = session;
    }

    boolean exist() {
        return withoutFalseChanges(session::isDirty);
    }

    boolean flushAtCommit() {
        return session.isTransactionInProgress() && session.getHibernateFlushMode() != FlushMode.MANUAL;
    }

    /**
     * Saves the changes, which a reload would discard. Those that cannot be saved yet wait for {@link #putBack}.
     * Returns false if the session still has changes, which it may not flush.
     */
    boolean save(HibernateVersions versions) {
        return withoutFalseChanges(() -> !session.isDirty() || checkAndFlush(versions));
    }

    /** Like {@link #save}, but all changes wait. */
    boolean setAside(HibernateVersions versions) {
        return withoutFalseChanges(() -> {
            if (session.isDirty()) check(versions, false);
            return !session.isDirty();
        });
    }

    void putBack() {
        setAside.forEach(Runnable::run);
    }

    /** Refuses a reload that would discard a change of a read-only entity. Returns the check for its cascades. */
    Runnable watchReadOnly(Collection<HibernateEntity> stale, HibernateVersions versions) {
        for (HibernateEntity each : stale) {
            if (each.isChangedButReadOnly()) throw versions.refuseChange(each);
        }
        List<HibernateEntity> changed = HibernateEntity.loadedIn(session).stream()
                .filter(HibernateEntity::isChangedButReadOnly)
                .toList();
        return () -> {
            for (HibernateEntity each : changed) {
                if (!each.isManaged() || !each.isChangedButReadOnly()) throw versions.refuseChange(each);
            }
        };
    }

    private boolean checkAndFlush(HibernateVersions versions) {
        HibernateEntity stale = check(versions, flushAtCommit());
        if (flushAtCommit()) session.flush();
        if (flushAtCommit() || !session.isDirty()) return true;
        if (stale != null) throw versions.refuseChange(stale);
        return false;
    }

    /**
     * An update writes all columns, so an entity whose row has changed must be read again first. Returns one such
     * entity, or null.
     */
    private HibernateEntity check(HibernateVersions versions, boolean willFlush) {
        HibernateEntity stale = null;
        for (HibernateEntity each : HibernateEntity.allOf(session)) {
            if (each.isWritten()) continue;
            if (each.collections().stream().anyMatch(plural -> overwritesRival(each, plural)))
                throw versions.refuseChange(each);
            int[] own = each.dirtyAttributes();
            if (own.length == 0) continue;
            boolean canWait = Arrays.stream(own).allMatch(i -> canWait(each, i));
            if (each.hasRival() && new HibernateSnapshot(session).findLatest(each) != Latest.ENTITY) {
                if (!canWait || each.hasRivalIn(own)) throw versions.refuseChange(each);
                stale = each;
            }
            if (canWait && (stale == each || !willFlush)) Arrays.stream(own).forEach(i -> setAside(each, i));
        }
        return stale;
    }

    /** Hibernate saves a list by its places, or else as a whole, unless it is a bag of a one-to-many association. */
    private boolean overwritesRival(HibernateEntity entity, Plural plural) {
        if (!plural.isChanged()
                || !(((PersistentCollection<?>) plural.value()).getStoredSnapshot() instanceof List<?> saved))
            return false;
        var role = session.getFactory()
                .getMappingMetamodel()
                .getCollectionDescriptor(plural.type().getRole());
        if (role.isInverse() || (role.isOneToMany() && !role.hasIndex())) return false;
        try (HibernateCopies copies = new HibernateCopies(session)) {
            copies.read(List.of(entity));
            HibernateEntity copy = copies.of(entity);
            Plural known = new Plural(plural.attribute(), plural.type(), saved);
            return copy != null && !new HibernateValues(session).haveSameElements(entity, known, copy.valueOf(plural));
        }
    }

    /** An enhanced entity keeps its own list of changes, and a cascade would revive an entity that was removed. */
    private boolean canWait(HibernateEntity entity, int attribute) {
        if (entity.object instanceof SelfDirtinessTracker) return false;
        Type type = entity.persister.getPropertyTypes()[attribute];
        Object saved = entity.savedValues()[attribute];
        if (saved == HibernateValues.UNFETCHED) return false;
        return type.isEntityType() ? saved == null || session.contains(saved) : !hasAssociation(type);
    }

    private void setAside(HibernateEntity entity, int attribute) {
        Object value = entity.persister.getValue(entity.object, attribute);
        entity.persister.setValue(entity.object, attribute, entity.savedValues()[attribute]);
        setAside.add(() -> entity.persister.setValue(entity.object, attribute, value));
    }

    /** Meanwhile, Hibernate compares each such value with itself. Later it needs its copy to see a change in place. */
    private <T> T withoutFalseChanges(Supplier<T> step) {
        List<Runnable> undo = new ArrayList<>();
        try {
            for (HibernateEntity each : HibernateEntity.allOf(session)) hideFalseChanges(each, undo);
            return step.get();
        } finally {
            undo.forEach(Runnable::run);
        }
    }

    private void hideFalseChanges(HibernateEntity entity, List<Runnable> undo) {
        if (entity.isReadOnly()) return;
        Object[] saved = entity.savedValues();
        Object[] present = entity.persister.getValues(entity.object);
        Type[] types = entity.persister.getPropertyTypes();
        for (int i = 0; i < types.length; i++) {
            int index = i;
            Object copy = saved[i];
            if (copy == present[i] || copy == HibernateValues.UNFETCHED || hasAssociation(types[i])) continue;
            if (!new HibernateValues(session).isSame(types[i], copy, present[i])) continue;
            saved[i] = present[i];
            undo.add(() -> saved[index] = copy);
        }
    }

    static boolean hasAssociation(Type type) {
        if (!(type instanceof ComponentType embedded)) return type.isAssociationType();
        return Arrays.stream(embedded.getSubtypes()).anyMatch(HibernateChanges::hasAssociation);
    }
}
