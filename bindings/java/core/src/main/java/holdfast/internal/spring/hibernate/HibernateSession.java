// SPDX-License-Identifier: MIT
package holdfast.internal.spring.hibernate;

import holdfast.HoldfastException;
import holdfast.internal.jdbc.Wrappers;
import holdfast.internal.spring.hibernate.HibernateRefresh.Occasion;
import holdfast.internal.spring.thread.SpringThread;
import holdfast.internal.values.Refresh;
import jakarta.persistence.CacheRetrieveMode;
import jakarta.persistence.Entity;
import jakarta.persistence.EntityManager;
import jakarta.persistence.MappedSuperclass;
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
import org.springframework.orm.jpa.EntityManagerHolder;
import org.springframework.transaction.support.TransactionSynchronization;
import org.springframework.transaction.support.TransactionSynchronizationManager;

/** The part of {@code Sessions} that needs Hibernate 6.6 or later, for one session. */
public record HibernateSession(SessionImplementor session) {
    private static final String RETRIEVE_MODE = "jakarta.persistence.cache.retrieveMode";

    public static List<HibernateSession> bound() {
        List<HibernateSession> sessions = new ArrayList<>();
        for (Object each : delegates()) {
            if (each instanceof SessionImplementor session) sessions.add(new HibernateSession(session));
        }
        return sessions;
    }

    public static boolean hasOtherProvider() {
        return !delegates().stream().allMatch(SessionImplementor.class::isInstance);
    }

    private static List<Object> delegates() {
        return SpringThread.resources(EntityManagerHolder.class).stream()
                .mapMulti(HibernateSession::addManager)
                .map(EntityManager::getDelegate)
                .toList();
    }

    private static void addManager(EntityManagerHolder holder, Consumer<EntityManager> managers) {
        EntityManager manager;
        try {
            manager = holder.getEntityManager();
        } catch (IllegalStateException e) {
            return; // the holder has only a stateless session, which it tells in no other way
        }
        managers.accept(manager);
    }

    /** Returns the values of each entity that the next flush will insert, update or delete. */
    public List<Object> changes() {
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

    public boolean hasEntities() {
        return !HibernateEntity.allOf(session).isEmpty();
    }

    public boolean isEmpty() {
        return session.getPersistenceContextInternal().getNumberOfManagedEntities() == 0;
    }

    /** Tells whether a lock with these options has entities to reload. */
    public boolean hasEntities(Refresh refresh) {
        return HibernateEntity.loadedIn(session).stream().anyMatch(each -> refresh.covers(each.object.getClass()));
    }

    public boolean hasUnsavedChanges() {
        return new HibernateChanges(session).exist();
    }

    /** Returns the action that turns the flush on again. */
    public Runnable suspendFlush() {
        FlushMode mode = session.getHibernateFlushMode();
        session.setHibernateFlushMode(FlushMode.MANUAL);
        return () -> {
            if (session.isOpen()) session.setHibernateFlushMode(mode);
        };
    }

    /** Spring makes a read-only transaction of JPA by turning its flush off. MariaDB's driver would take the mark. */
    public void requireWritable() {
        if (TransactionSynchronizationManager.isCurrentTransactionReadOnly() && !flushesAtCommit()) {
            throw HoldfastException.of(
                    "HF_ETRANSACTION",
                    "the transaction is read-only, so the mark would commit "
                            + "without the changes of entities; remove readOnly from its @Transactional");
        }
    }

    /** Under another manager, Spring gives a session a transaction of its own, or none. */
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

    public boolean commits() {
        return session.isTransactionInProgress() && session.doReturningWork(SpringThread::commits);
    }

    public boolean commits(Connection connection) {
        return session.isTransactionInProgress() && session.doReturningWork(own -> Wrappers.isSame(own, connection));
    }

    /** Tells whether the connection stays with the session after the transaction, as it does by default in Spring. */
    public boolean keepsConnection() {
        var mode = session.getJdbcCoordinator().getLogicalConnection().getConnectionHandlingMode();
        return mode.getReleaseMode() == ConnectionReleaseMode.ON_CLOSE;
    }

    public boolean hasConnection() {
        return session.getJdbcCoordinator().getLogicalConnection().isPhysicallyConnected();
    }

    public void flushBeforeCommit() {
        if (flushesAtCommit()) session.flush();
    }

    /** Hibernate tells its observers of a commit last, after its flush, callbacks, interceptor and synchronizations. */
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

    /** Brings the entities up to date after a lock. Returns false if unsaved changes have prevented that. */
    public boolean refresh(Refresh refresh) {
        try {
            return refresh(refresh, Occasion.AFTER_LOCK, HibernateSession::checkAtCommit);
        } catch (RuntimeException e) {
            throw forbidCommit(e);
        }
    }

    public void refreshAfterOwnCommit(Refresh refresh) {
        refresh(refresh, Occasion.AFTER_OWN_COMMIT, HibernateSession::checkAtCommit);
    }

    /** Returns false if unsaved changes have kept it from reloading all that is stale. */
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

    /** The program may catch the conflict, and go on with entities that are partly reloaded. Returns the conflict. */
    public static RuntimeException forbidCommit(RuntimeException conflict) {
        if (SpringThread.canObserveEnd()) SpringThread.forbidCommit(conflict);
        return conflict;
    }

    public HibernateEarlier watchEntities(Refresh refresh) {
        return new HibernateEarlier(session, refresh);
    }

    public static boolean isDeclaredEntity(Class<?> type) {
        return type.isAnnotationPresent(Entity.class) || type.isAnnotationPresent(MappedSuperclass.class);
    }

    /** Tells whether any entity of the persistence unit is of this type. */
    public boolean maps(Class<?> type) {
        EntityManager entities = session;
        return entities.getMetamodel().getEntities().stream()
                .anyMatch(each -> each.getJavaType() != null && type.isAssignableFrom(each.getJavaType()));
    }

    /** Until the transaction ends, reads go past the second-level cache, which other machines do not update. */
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
