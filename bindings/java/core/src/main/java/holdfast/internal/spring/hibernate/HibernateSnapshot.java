// SPDX-License-Identifier: MIT
package holdfast.internal.spring.hibernate;

import holdfast.internal.jdbc.Database;
import java.util.ArrayList;
import java.util.List;
import org.hibernate.engine.spi.SessionImplementor;

/** On MySQL, a locking read gives newer values than the transaction's snapshot, from which a reload takes its own. */
final class HibernateSnapshot {
    /** What has the latest values of an entity's row. */
    enum Latest {
        ENTITY,
        SNAPSHOT,
        /** Neither of them is known to. */
        UNKNOWN
    }

    private final SessionImplementor session;

    /** Null until it is needed, since a driver may ask the server. */
    private Boolean hidesCommits;

    HibernateSnapshot(SessionImplementor session) {
        this.session = session;
    }

    /**
     * Tells whether the transaction has locked the rows of all these entities since it got their values. A reload could
     * then find no rival, but would open the snapshot.
     */
    boolean canSpareReload(List<HibernateEntity> entities) {
        return HibernateInternals.origins(session) != null
                && entities.stream().allMatch(this::isOutOfReach)
                && isMysql()
                && hidesCommits();
    }

    private boolean isOutOfReach(HibernateEntity entity) {
        HibernateHistory history = HibernateInternals.historyOf(session);
        if (!history.isOfLockingRead(entity.entry())) return history.isKnownToBeInserted(entity);
        return entity.collections().stream()
                .allMatch(each -> !each.isLoaded() || history.isOfLockingRead(session, each.value()));
    }

    /** Call it only if the entity may differ from its row, because it may take a shared lock on that row. */
    Latest findLatest(HibernateEntity entity) {
        if (!mayBeAhead(entity)) return Latest.SNAPSHOT;
        if (!HibernateCopies.canRead(entity))
            return hidesCommits() && entity.hasRival() ? Latest.UNKNOWN : Latest.SNAPSHOT;
        try (HibernateCopies locked = new HibernateCopies(session);
                HibernateCopies plain = new HibernateCopies(session)) {
            locked.readLocked(entity);
            HibernateEntity latest = locked.of(entity);
            if (areAlike(entity, latest)) return Latest.ENTITY;
            plain.read(List.of(entity));
            return areAlike(plain.of(entity), latest) ? Latest.SNAPSHOT : Latest.UNKNOWN;
        }
    }

    /** Returns the check that no cascade of a reload has given an entity the older values of the snapshot. */
    Runnable watchCascades() {
        List<Runnable> checks = new ArrayList<>();
        for (HibernateEntity each : HibernateEntity.loadedIn(session)) {
            if (!mayBeAhead(each)) continue;
            Object[] before = each.savedValues().clone();
            checks.add(() -> {
                if (each.isManaged() && differs(each, before) && isBehindRow(each))
                    throw HibernateVersions.refuseSnapshot(each);
            });
        }
        return () -> checks.forEach(Runnable::run);
    }

    private boolean isBehindRow(HibernateEntity entity) {
        if (!HibernateCopies.canRead(entity)) return hidesCommits();
        try (HibernateCopies locked = new HibernateCopies(session)) {
            locked.readLocked(entity);
            return !areAlike(entity, locked.of(entity));
        }
    }

    /** Hibernate does not know whether a native query has locked its rows. */
    boolean mayBeAhead(HibernateEntity entity) {
        if (entity.isLockedByProgram()) return isMysql();
        return HibernateInternals.historyOf(session).isOfNativeQueryInTransaction(entity)
                && isMysql()
                && hidesCommits();
    }

    private boolean isMysql() {
        return session.doReturningWork(Database::productOf).matches("MySQL|MariaDB");
    }

    private boolean hidesCommits() {
        if (hidesCommits == null) hidesCommits = session.doReturningWork(Database::hidesCommits);
        return hidesCommits;
    }

    /** Null stands for a missing row. */
    private boolean areAlike(HibernateEntity one, HibernateEntity other) {
        if (one == null || other == null) return one == other;
        return !differs(one, other.savedValues());
    }

    private boolean differs(HibernateEntity entity, Object[] values) {
        return new HibernateValues(session)
                .areKnownToDiffer(entity.persister.getPropertyTypes(), entity.savedValues(), values);
    }
}
