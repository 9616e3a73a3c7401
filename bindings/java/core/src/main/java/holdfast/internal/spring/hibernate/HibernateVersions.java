// SPDX-License-Identifier: MIT
package holdfast.internal.spring.hibernate;

import holdfast.HoldfastException;
import holdfast.internal.jdbc.SqlErrors;
import holdfast.internal.spring.hibernate.HibernateEntity.Plural;
import holdfast.internal.values.Refresh;
import jakarta.persistence.EntityManagerFactory;
import jakarta.persistence.OptimisticLockException;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import org.hibernate.engine.spi.SessionImplementor;
import org.springframework.orm.ObjectOptimisticLockingFailureException;

/** The conflicts of a lock. A reload would hide a new version, so the lock checks it, unless it names the class. */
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
    Runnable watchEntities(Set<Object> exempt) {
        List<Runnable> checks = new ArrayList<>();
        for (HibernateEntity each : HibernateEntity.loadedIn(session)) {
            if (!protects(each) || exempt.contains(each.object)) continue;
            Object version = each.version();
            checks.add(() -> {
                if (each.isManaged() && each.isSameVersion(version, each.version())) return;
                if (each.isManaged() && !each.isReadOnly()) HibernateNewVersion.keepOldVersion(each, version);
                throw refuse(each);
            });
        }
        return () -> checks.forEach(Runnable::run);
    }

    /** For an entity with an unsaved change that a rival's change collides with. */
    RuntimeException refuseChange(HibernateEntity entity) {
        if (protects(entity) || protectsByValues(entity)) return refuse(entity);
        String text = entity + " was changed before the lock, from values that are stale by now";
        return HoldfastException.of("HF_RETRY", text + SqlErrors.REPEAT + " with the lock first, or with lockOnly");
    }

    /** It gives no HF_RETRY, since a repeated method would not repeat its caller's check. */
    RuntimeException refuse(HibernateEntity entity) {
        evictFromSharedCache(entity);
        String text = entity + " was loaded before the lock, and its row has been changed or deleted since; repeat the "
                + "whole request, or load the entity under the lock. To accept such a change, name the class in the "
                + "lock's refresh. If the work does not use the entity, give the call lockOnly. If the request "
                + "has changed the row itself, refresh or detach the entity";
        return new ObjectOptimisticLockingFailureException(entity.persister.getEntityName(), entity.id, text, null);
    }

    /** Otherwise the next request would read the old values again. */
    void evictFromSharedCache(HibernateEntity entity) {
        EntityManagerFactory factory = session.getFactory();
        factory.getCache()
                .unwrap(org.hibernate.Cache.class)
                .evictEntityData(entity.persister.getEntityName(), entity.id);
    }

    /** For an entity that differs from a row which may not be its own. */
    static RuntimeException refuseGuess(HibernateEntity entity, String source) {
        String text = entity + " was loaded before the lock " + source + ", and differs from the row with its id; "
                + "if that is its row, name the class in refresh; otherwise detach it or give the call lockOnly";
        return HoldfastException.of("HF_ETRANSACTION", text);
    }

    static RuntimeException refuseSnapshot(HibernateEntity entity) {
        String text = entity + " was loaded before the lock by a locking or native query, and may be newer than the "
                + "transaction's snapshot, from which a reload would read; take the lock before the transaction's "
                + "first read, detach the entity, or give the call lockOnly without refresh";
        return HoldfastException.of("HF_ETRANSACTION", text);
    }

    static RuntimeException refuseReadOnly(HibernateEntity entity) {
        String text = entity + " was made read-only after its load and differs from its row, so a reload might discard "
                + "your own change; load it with the hint org.hibernate.readOnly, call setReadOnly after the lock, "
                + "detach the entity, or give the call lockOnly without refresh";
        return HoldfastException.of("HF_ETRANSACTION", text);
    }

    /** For the failure of a lock's own flush, which Spring does not translate. */
    static RuntimeException refuse(OptimisticLockException cause) {
        return new ObjectOptimisticLockingFailureException(cause.getMessage(), cause);
    }

    static RuntimeException refuseUnknown(HibernateEntity entity, Plural plural, Throwable cause) {
        String text = "the collection " + plural.type().getRole() + " of " + entity + " differs from the database, and "
                + "Holdfast cannot tell whether it is stale or filtered, because a native query has loaded it, or this "
                + "version of Hibernate is unknown; load the collection under the lock, or give the call lockOnly";
        return HoldfastException.of("HF_ETRANSACTION", text, cause);
    }
}
