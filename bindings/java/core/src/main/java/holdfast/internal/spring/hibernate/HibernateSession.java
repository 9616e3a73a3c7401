// SPDX-License-Identifier: MIT
package holdfast.internal.spring.hibernate;

import holdfast.HoldfastException;
import holdfast.internal.jdbc.Wrappers;
import holdfast.internal.spring.hibernate.HibernateRefresh.Occasion;
import holdfast.internal.spring.sessions.EntitySession;
import holdfast.internal.spring.sessions.LastStep;
import holdfast.internal.spring.sessions.Sessions;
import holdfast.internal.spring.thread.SpringThread;
import holdfast.internal.values.Refresh;
import jakarta.persistence.CacheRetrieveMode;
import jakarta.persistence.EntityManager;
import java.sql.Connection;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.function.Consumer;
import org.hibernate.ConnectionReleaseMode;
import org.hibernate.FlushMode;
import org.hibernate.HibernateException;
import org.hibernate.engine.spi.EntityEntry;
import org.hibernate.engine.spi.SessionImplementor;
import org.hibernate.resource.transaction.spi.TransactionCoordinator;
import org.hibernate.resource.transaction.spi.TransactionObserver;
import org.springframework.transaction.support.TransactionSynchronization;
import org.springframework.transaction.support.TransactionSynchronizationManager;

/** One session of Hibernate 6.6 or later. */
record HibernateSession(SessionImplementor session) implements EntitySession {
    private static final String RETRIEVE_MODE = "jakarta.persistence.cache.retrieveMode";

    /** Returns the values of each entity that the next flush will insert, update or delete. */
    List<Object> changes() {
        if (!session.isDirty()) return List.of();
        List<Object> changes = new ArrayList<>();
        changes.add(session); // it may be dirty through a collection alone
        for (var each : session.getPersistenceContextInternal().reentrantSafeEntityEntries()) {
            EntityEntry entry = each.getValue();
            HibernateEntity entity = new HibernateEntity(session, each.getKey(), entry);
            if (!HibernateEntity.hasRow(entry) || entity.dirtyAttributes().length > 0) {
                changes.add(Arrays.asList(entry.getPersister().getValues(each.getKey())));
            }
        }
        return changes;
    }

    boolean hasEntities() {
        return !HibernateEntity.allOf(session).isEmpty();
    }

    @Override
    public boolean isEmpty() {
        return session.getPersistenceContextInternal().getNumberOfManagedEntities() == 0;
    }

    @Override
    public boolean hasEntities(Refresh refresh) {
        return HibernateEntity.loadedIn(session).stream().anyMatch(each -> refresh.covers(each.object.getClass()));
    }

    @Override
    public boolean hasUnsavedChanges() {
        return new HibernateChanges(session).exist();
    }

    @Override
    public Runnable suspendFlush() {
        FlushMode mode = session.getHibernateFlushMode();
        session.setHibernateFlushMode(FlushMode.MANUAL);
        return () -> {
            if (session.isOpen()) session.setHibernateFlushMode(mode);
        };
    }

    /** Spring makes a read-only transaction of JPA by turning its flush off. MariaDB's driver would take the mark. */
    @Override
    public void requireWritable() {
        if (TransactionSynchronizationManager.isCurrentTransactionReadOnly() && !flushesAtCommit()) {
            throw HoldfastException.of(
                    "HF_ETRANSACTION",
                    "the transaction is read-only, so the mark would commit "
                            + "without the changes of entities; remove readOnly from its @Transactional");
        }
    }

    /** Under another manager, Spring gives a session a transaction of its own, or none. */
    @Override
    public void requireInTransaction() {
        if (flushesAtCommit() && session.doReturningWork(SpringThread::commits)) return;
        if (hasChanges()) {
            throw HoldfastException.of(
                    "HF_ETRANSACTION",
                    "the work has changed entities that its commit would leave "
                            + "out; use the JpaTransactionManager of their EntityManager, "
                            + "and a flush mode other than MANUAL");
        }
    }

    @Override
    public boolean commits() {
        return session.isTransactionInProgress() && session.doReturningWork(SpringThread::commits);
    }

    @Override
    public boolean commits(Connection connection) {
        return session.isTransactionInProgress() && session.doReturningWork(own -> Wrappers.isSame(own, connection));
    }

    @Override
    public boolean keepsConnection() {
        var mode = session.getJdbcCoordinator().getLogicalConnection().getConnectionHandlingMode();
        return mode.getReleaseMode() == ConnectionReleaseMode.ON_CLOSE;
    }

    @Override
    public boolean hasConnection() {
        return session.getJdbcCoordinator().getLogicalConnection().isPhysicallyConnected();
    }

    @Override
    public void flushBeforeCommit() {
        if (flushesAtCommit()) session.flush();
    }

    /** Hibernate tells its observers of a commit last, after its flush, callbacks, interceptor and synchronizations. */
    @Override
    public void afterCallbacks(LastStep step) {
        new BeforeCommit(session.getTransactionCoordinator(), step).register();
    }

    /** Only this class may name the observer's type, which Hibernate lacks before 6.2. */
    private record BeforeCommit(TransactionCoordinator coordinator, LastStep step) implements TransactionObserver {
        void register() {
            coordinator.addObserver(this);
            TransactionSynchronizationManager.registerSynchronization(new TransactionSynchronization() {
                @Override
                public void afterCompletion(int status) {
                    coordinator.removeObserver(BeforeCommit.this);
                }
            });
        }

        @Override
        public void afterBegin() {}

        @Override
        public void beforeCompletion() {
            try {
                step.run(isLast());
            } catch (RuntimeException e) {
                throw new HibernateException(e); // after any other type, Spring calls the outcome unknown
            }
        }

        /** A callback may have added another observer. If the list cannot be read, the server confirms the commit. */
        private boolean isLast() {
            try {
                List<?> observers = HibernateInternals.observersOf(coordinator);
                return observers.getLast() == this;
            } catch (RuntimeException e) {
                return false;
            }
        }

        @Override
        public void afterCompletion(boolean successful, boolean delayed) {}
    }

    @Override
    public boolean refresh(Refresh refresh) {
        try {
            return refresh(refresh, Occasion.AFTER_LOCK, HibernateSession::checkAtCommit);
        } catch (RuntimeException e) {
            throw Sessions.forbidCommit(e);
        }
    }

    @Override
    public void refreshAfterOwnCommit(Refresh refresh) {
        refresh(refresh, Occasion.AFTER_OWN_COMMIT, HibernateSession::checkAtCommit);
    }

    @Override
    public boolean refreshWithoutFlush(Refresh refresh, Consumer<Runnable> atCommit) {
        return refresh(refresh, Occasion.AHEAD_OF_LOCK, atCommit);
    }

    private boolean refresh(Refresh refresh, Occasion occasion, Consumer<Runnable> atCommit) {
        bypassSharedCache();
        return new HibernateRefresh(session, refresh, occasion, atCommit).run();
    }

    private static void checkAtCommit(Runnable check) {
        if (SpringThread.canObserveEnd()) SpringThread.beforeCommit(check);
    }

    @Override
    public Earlier watchEntities(Refresh refresh) {
        return new HibernateEarlier(session, refresh);
    }

    /** Tells whether any entity of the persistence unit is of this type. */
    boolean maps(Class<?> type) {
        EntityManager entities = session;
        return entities.getMetamodel().getEntities().stream()
                .anyMatch(each -> each.getJavaType() != null && type.isAssignableFrom(each.getJavaType()));
    }

    @Override
    public void bypassSharedCache() {
        if (!session.getCacheMode().isGetEnabled() || !SpringThread.canObserveEnd()) return;
        session.setProperty(RETRIEVE_MODE, CacheRetrieveMode.BYPASS);
        TransactionSynchronizationManager.registerSynchronization(new TransactionSynchronization() {
            @Override
            public void afterCompletion(int status) {
                if (session.isOpen()) session.setProperty(RETRIEVE_MODE, CacheRetrieveMode.USE);
            }
        });
    }

    /** Tells whether entities have unsaved changes, or were written in this transaction. */
    private boolean hasChanges() {
        return hasUnsavedChanges() || HibernateEntity.allOf(session).stream().anyMatch(HibernateEntity::isWritten);
    }

    private boolean flushesAtCommit() {
        return new HibernateChanges(session).flushAtCommit();
    }
}
