// SPDX-License-Identifier: MIT
package holdfast.internal.spring.hibernate;

import holdfast.internal.jdbc.SecondConnection;
import holdfast.internal.spring.thread.SpringConnections;
import holdfast.internal.spring.thread.SpringThread;
import java.sql.Connection;
import java.util.List;
import java.util.Set;
import org.hibernate.engine.spi.SessionImplementor;
import org.hibernate.event.spi.EventSource;

/**
 * Tells whether the program itself has changed or deleted an entity's row, with a bulk statement or in an inner
 * transaction. That is no conflict. Hibernate would refuse each write to such an entity, with or without a rival, so
 * the lock need not fear a write that goes unnoticed.
 */
final class HibernateOwnWork {
    private final SessionImplementor session;

    /** The objects whose committed rows no rival has changed. Null until it is needed. */
    private Set<Object> withoutRival;

    HibernateOwnWork(SessionImplementor session) {
        this.session = session;
    }

    /** Call it only if the row has another version than the entity, or is gone. In doubt it returns false. */
    boolean explains(HibernateEntity entity, HibernateEntity copy) {
        if (copy == null && !HibernateCopies.canRead(entity)) return false;
        if (isOfInnerTransaction(entity, copy)) return true;
        if (withoutRival == null) withoutRival = mayHaveRunBulkStatement() ? askSecondConnection() : Set.of();
        return withoutRival.contains(entity.object);
    }

    /** The part of {@link #explains} that sends nothing. */
    boolean isOfInnerTransaction(HibernateEntity entity, HibernateEntity copy) {
        Object version = HibernateInternals.historyOf(session).versionOfInnerTransaction(entity);
        if (version == HibernateNesting.DELETED) return copy == null;
        return version != null && copy != null && entity.isSameVersion(version, copy.version());
    }

    /** Each one leaves an action that clears the caches. A plain conflict must not wait for a second connection. */
    private boolean mayHaveRunBulkStatement() {
        return ((EventSource) session).getActionQueue().hasAfterTransactionActions();
    }

    private Set<Object> askSecondConnection() {
        return SpringThread.connections().stream()
                .filter(new HibernateSession(session)::commits)
                .findFirst()
                .map(own -> SecondConnection.read(SpringConnections.sourceOf(own), own, this::findWithoutRival))
                .orElse(Set.of());
    }

    private Set<Object> findWithoutRival(Connection other) {
        List<HibernateEntity> all = HibernateEntity.loadedIn(session);
        Set<Object> found = HibernateValues.identitySet();
        try (HibernateCopies committed = new HibernateCopies(session, other)) {
            committed.read(all);
            all.stream().filter(each -> isKnown(each, committed.of(each))).forEach(each -> found.add(each.object));
        }
        return found;
    }

    private boolean isKnown(HibernateEntity entity, HibernateEntity committed) {
        if (committed == null) return false;
        if (!entity.persister.isVersioned())
            return !new HibernateRivals(new HibernateValues(session), entity).haveChanged(committed.savedValues());
        return entity.isSameVersion(committed.version(), entity.version())
                || entity.isSameVersion(committed.version(), entity.savedValues()[entity.versionAttribute()]);
    }
}
