// SPDX-License-Identifier: MIT
package holdfast;

import jakarta.persistence.EntityManagerFactory;
import jakarta.persistence.OptimisticLockException;
import java.util.ArrayList;
import java.util.List;
import org.hibernate.engine.spi.SessionImplementor;
import org.springframework.orm.ObjectOptimisticLockingFailureException;

/** Keeps the check of {@code @Version} for the entities that a lock is not for, since a reload would hide a change. */
record HibernateVersions(SessionImplementor session, Refresh refresh) {
    /** No other transaction can change a row that this one has written. */
    boolean protects(HibernateEntity entity) {
        return entity.persister.isVersioned() && !refresh.names(entity.object.getClass()) && !entity.isWritten();
    }

    /** With {@code @OptimisticLocking}, Hibernate can check the values in place of a version. */
    boolean protectsByValues(HibernateEntity entity) {
        return entity.persister.optimisticLockStyle().isAllOrDirty()
                && !refresh.names(entity.object.getClass())
                && !entity.isWritten();
    }

    /** Returns a check that the protected entities have kept their present versions, as through a reload. */
    Runnable watchEntities() {
        List<Runnable> checks = new ArrayList<>();
        for (HibernateEntity each : protectedEntities()) {
            Object version = each.version();
            checks.add(() -> {
                if (!each.isManaged() || !each.isSameVersion(version, each.version())) throw refuse(each);
            });
        }
        return () -> checks.forEach(Runnable::run);
    }

    /** Returns a check that their rows still have these versions. It works after a rollback has detached them. */
    Runnable watchRows() {
        List<Runnable> checks = new ArrayList<>();
        for (HibernateEntity each : protectedEntities()) {
            Object version = each.version();
            checks.add(() -> {
                if (!each.isSameVersion(version, each.readVersion())) throw refuse(each);
            });
        }
        return () -> checks.forEach(Runnable::run);
    }

    private List<HibernateEntity> protectedEntities() {
        return HibernateEntity.loadedIn(session).stream().filter(this::protects).toList();
    }

    /** Forbids the commit. It gives no HF_RETRY, since a repeated method would not repeat its caller's check. */
    RuntimeException refuse(HibernateEntity entity) {
        return forbidCommit(failure(entity));
    }

    /** For the failure of a lock's own flush, which Spring does not translate. */
    static RuntimeException refuse(OptimisticLockException cause) {
        return forbidCommit(new ObjectOptimisticLockingFailureException(cause.getMessage(), cause));
    }

    RuntimeException failure(HibernateEntity entity) {
        String text = evictAndExplain(session, entity);
        return new ObjectOptimisticLockingFailureException(entity.persister.getEntityName(), entity.id, text, null);
    }

    /** The second-level cache loses the entity, or the next request would read the old values again. */
    static String evictAndExplain(SessionImplementor session, HibernateEntity entity) {
        EntityManagerFactory factory = session.getFactory();
        factory.getCache()
                .unwrap(org.hibernate.Cache.class)
                .evictEntityData(entity.persister.getEntityName(), entity.id);
        return entity + " was loaded before the lock, and its row has been changed or deleted since; repeat the "
                + "whole request, or if the lock is for this class, name the class in the lock's refresh. If the "
                + "request's own bulk update or delete is the cause, refresh or detach the entity after that statement";
    }

    private static RuntimeException forbidCommit(RuntimeException refusal) {
        if (SpringThread.canObserveEnd()) SpringThread.forbidCommit(refusal);
        return refusal;
    }
}
