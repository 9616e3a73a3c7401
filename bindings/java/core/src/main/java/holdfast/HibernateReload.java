// SPDX-License-Identifier: MIT
package holdfast;

import holdfast.HibernateEntity.Plural;
import jakarta.transaction.Synchronization;
import java.util.ArrayList;
import java.util.List;
import org.hibernate.engine.spi.SessionImplementor;
import org.hibernate.event.spi.RefreshContext;

/**
 * What a lock does by default: it reads all entities of a session again. They stay managed. After a clear(), the
 * application's references would keep their old values, and changes to them would be lost.
 */
record HibernateReload(SessionImplementor session) {
    /** Returns the number of entities that it has read. */
    int run() {
        if (!new HibernateChanges(session).save(HibernateReload::requireRowAsSaved)) return 0;
        List<Runnable> loads = new ArrayList<>();
        List<Runnable> checks = new ArrayList<>();
        RefreshContext handled = detachDeleted();
        List<HibernateEntity> entities = HibernateEntity.allOf(session);
        for (HibernateEntity each : entities) {
            for (Plural loaded :
                    each.collections().stream().filter(Plural::isLoaded).toList()) {
                HibernateWarnings.ofDroppedCollection(session, loaded.type().getRole());
                loads.add(() -> each.loadAgain(loaded));
            }
            Object version = each.version();
            if (each.persister.isVersioned() && !each.isWritten()) checks.add(() -> warnUnlessAt(version, each));
        }
        HibernateHeldValues held = new HibernateHeldValues(session);
        entities.forEach(each -> each.reload(handled));
        held.restore();
        checks.forEach(Runnable::run);
        if (!loads.isEmpty() && session.isTransactionInProgress()) {
            session.getTransactionCoordinator().getLocalSynchronizations().registerSynchronization(new AtCommit(loads));
        }
        return entities.size();
    }

    private static void requireRowAsSaved(HibernateEntity changed) {
        if (!changed.isRowAsSaved()) throw HibernateChanges.lostUpdate(changed);
    }

    /** The refresh of a missing row would fail the transaction. The returned context keeps reloads away from them. */
    private RefreshContext detachDeleted() {
        RefreshContext missing = RefreshContext.create();
        for (HibernateEntity each : HibernateEntity.allOf(session)) {
            boolean isDeleted = each.readRow() == null;
            if (isDeleted || hasHiddenItself(each)) missing.add(each.object);
            if (isDeleted) each.detach();
        }
        return missing;
    }

    private boolean hasHiddenItself(HibernateEntity entity) {
        if (!entity.isManaged() || !HibernateCopies.canRead(entity)) return false;
        if (!new HibernateRestriction(entity).mayBeOwnWork()) return false;
        try (HibernateCopies copies = new HibernateCopies(session)) {
            copies.read(List.of(entity));
            return copies.of(entity) == null;
        }
    }

    private void warnUnlessAt(Object version, HibernateEntity entity) {
        if (entity.isManaged() && !entity.isSameVersion(version, entity.version())) {
            HibernateWarnings.ofNewVersion(session, entity.persister.getEntityName());
        }
    }

    /**
     * Loads the dropped collections after the last flush, for use after the commit. If the lock loaded them, they would
     * lack the rows that the work writes before it first reads them.
     */
    private record AtCommit(List<Runnable> loads) implements Synchronization {
        @Override
        public void beforeCompletion() {
            loads.forEach(Runnable::run);
        }

        @Override
        public void afterCompletion(int status) {}
    }
}
