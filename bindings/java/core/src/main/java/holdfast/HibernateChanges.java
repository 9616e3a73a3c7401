// SPDX-License-Identifier: MIT
package holdfast;

import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.function.BooleanSupplier;
import java.util.function.Function;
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

    boolean flushAtCommit() {
        return session.isTransactionInProgress() && session.getHibernateFlushMode() != FlushMode.MANUAL;
    }

    /**
     * Saves the changes, which a reload would discard. Returns false if the session has changes that it may not flush.
     *
     * @param refusal gives the exception for a changed entity whose row has changed too, since it was read
     */
    boolean save(Function<HibernateEntity, RuntimeException> refusal) {
        return withoutFalseChanges(() -> !session.isDirty() || checkAndFlush(refusal));
    }

    private boolean checkAndFlush(Function<HibernateEntity, RuntimeException> refusal) {
        for (HibernateEntity each : HibernateEntity.allOf(session)) {
            boolean isChanged = !each.isWritten() && each.dirtyAttributes().length > 0;
            if (isChanged && !each.isRowAsSaved()) throw refusal.apply(each);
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
    private boolean withoutFalseChanges(BooleanSupplier step) {
        List<Runnable> undo = new ArrayList<>();
        try {
            for (HibernateEntity each : HibernateEntity.allOf(session)) hideFalseChanges(each, undo);
            return step.getAsBoolean();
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
