// SPDX-License-Identifier: MIT
package holdfast;

import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Optional;
import java.util.function.Consumer;
import java.util.function.Supplier;
import org.hibernate.FlushMode;
import org.hibernate.engine.spi.SessionImplementor;
import org.hibernate.type.ComponentType;
import org.hibernate.type.Type;

/**
 * The unsaved changes of a session. Hibernate takes each converted value without equals() for a change. This class does
 * not, and never saves such a value, which may be older than the row's.
 */
record HibernateChanges(SessionImplementor session) {
    boolean exist() {
        return withoutFalseChanges(session::isDirty);
    }

    /** Names an entity that is new, changed, removed or written. */
    Optional<String> example() {
        return withoutFalseChanges(() -> Arrays.stream(
                        session.getPersistenceContextInternal().reentrantSafeEntityEntries())
                .map(each -> new HibernateEntity(session, each.getKey(), each.getValue()))
                .filter(each -> !each.isManaged()
                        || each.isWritten()
                        || each.dirtyAttributes().length > 0
                        || each.collections().stream().anyMatch(HibernateEntity.Plural::isChanged))
                .findFirst()
                .map(HibernateEntity::toString));
    }

    boolean flushAtCommit() {
        return session.isTransactionInProgress() && session.getHibernateFlushMode() != FlushMode.MANUAL;
    }

    /**
     * Saves the changes, which a reload would discard. Returns false if the session has changes that it may not flush.
     *
     * @param check gets each changed entity, and throws if its row has changed too, since it was read
     */
    boolean save(Consumer<HibernateEntity> check) {
        return withoutFalseChanges(() -> !session.isDirty() || checkAndFlush(check));
    }

    private boolean checkAndFlush(Consumer<HibernateEntity> check) {
        for (HibernateEntity each : HibernateEntity.allOf(session)) {
            if (!each.isWritten() && each.dirtyAttributes().length > 0) check.accept(each);
        }
        if (!flushAtCommit()) return false;
        session.flush();
        return true;
    }

    static RuntimeException lostUpdate(HibernateEntity entity) {
        String text = entity + " was changed before the guard, from values that are stale by now";
        return HoldfastException.of("HF_RETRY", text + SqlErrors.REPEAT + " with the guard first");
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

    private static boolean hasAssociation(Type type) {
        if (!(type instanceof ComponentType embedded)) return type.isAssociationType();
        return Arrays.stream(embedded.getSubtypes()).anyMatch(HibernateChanges::hasAssociation);
    }
}
