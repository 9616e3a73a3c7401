// SPDX-License-Identifier: MIT
package holdfast;

import jakarta.persistence.CacheRetrieveMode;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import org.hibernate.ConnectionReleaseMode;
import org.hibernate.FlushMode;
import org.hibernate.HibernateException;
import org.hibernate.LockMode;
import org.hibernate.engine.spi.EntityEntry;
import org.hibernate.engine.spi.SessionImplementor;
import org.hibernate.engine.spi.Status;
import org.hibernate.event.spi.EventSource;
import org.hibernate.event.spi.RefreshContext;
import org.hibernate.persister.entity.EntityPersister;
import org.hibernate.resource.transaction.spi.TransactionCoordinator;
import org.hibernate.resource.transaction.spi.TransactionObserver;
import org.springframework.beans.DirectFieldAccessor;
import org.springframework.orm.jpa.EntityManagerHolder;
import org.springframework.transaction.support.TransactionSynchronization;
import org.springframework.transaction.support.TransactionSynchronizationManager;

/** The part of {@link Sessions} that needs Hibernate 6 or later, for one session. */
final class HibernateSession {
    private static final String RETRIEVE_MODE = "jakarta.persistence.cache.retrieveMode";

    private final SessionImplementor session;

    private HibernateSession(SessionImplementor session) {
        this.session = session;
    }

    static List<HibernateSession> bound() {
        List<HibernateSession> sessions = new ArrayList<>();
        for (EntityManagerHolder holder : SpringThread.resources(EntityManagerHolder.class)) {
            if (holder.getEntityManager().getDelegate() instanceof SessionImplementor session) {
                sessions.add(new HibernateSession(session));
            }
        }
        return sessions;
    }

    /** Returns the values of each entity that the next flush will insert, update or delete. */
    List<Object> changes() {
        if (!session.isDirty()) return List.of();
        List<Object> changes = new ArrayList<>();
        changes.add(session); // it may be dirty through a collection alone
        for (var each : session.getPersistenceContextInternal().reentrantSafeEntityEntries()) {
            EntityEntry entry = each.getValue();
            if (!hasRow(entry) || isModified(each.getKey(), entry)) {
                changes.add(Arrays.asList(entry.getPersister().getValues(each.getKey())));
            }
        }
        return changes;
    }

    void addStates(Map<Object, EarlierEntities.State> states) {
        for (Map.Entry<Object, EntityEntry> each : entities()) {
            Object entity = each.getKey();
            EntityPersister persister = each.getValue().getPersister();
            states.put(
                    entity,
                    new EarlierEntities.State(
                            persister.getValues(entity),
                            () -> persister.getValues(entity),
                            values -> persister.setValues(entity, values)));
        }
    }

    void requireUnchanged() {
        if (hasChanges()) {
            throw HoldfastException.of(
                    "HF_ETRANSACTION",
                    "entities were changed before the lock, which does not "
                            + "protect those changes; "
                            + "make them under the lock, or save them in an earlier transaction");
        }
    }

    /** Spring makes a read-only transaction of JPA by turning its flush off. MariaDB's driver would take the mark. */
    void requireWritable() {
        if (TransactionSynchronizationManager.isCurrentTransactionReadOnly() && !flushesAtCommit()) {
            throw HoldfastException.of(
                    "HF_ETRANSACTION",
                    "the transaction is read-only, so the mark would commit "
                            + "without the changes of entities; remove readOnly from its @Transactional");
        }
    }

    /** Under another manager, Spring gives a session a transaction of its own, or none. */
    void requireInTransaction() {
        if (flushesAtCommit() && session.doReturningWork(SpringThread::commits)) return;
        if (hasChanges()) {
            throw HoldfastException.of(
                    "HF_ETRANSACTION",
                    "the work has changed entities that its commit would leave "
                            + "out; use the JpaTransactionManager of their EntityManager, "
                            + "and a flush mode other than MANUAL");
        }
    }

    boolean commits() {
        return session.isTransactionInProgress() && session.doReturningWork(SpringThread::commits);
    }

    /** Tells whether the connection stays with the session after the transaction, as it does by default in Spring. */
    boolean keepsConnection() {
        var mode = session.getJdbcCoordinator().getLogicalConnection().getConnectionHandlingMode();
        return mode.getReleaseMode() == ConnectionReleaseMode.ON_CLOSE;
    }

    boolean hasConnection() {
        return session.getJdbcCoordinator().getLogicalConnection().isPhysicallyConnected();
    }

    void flushBeforeCommit() {
        if (flushesAtCommit()) session.flush();
    }

    /** Hibernate tells its observers of a commit last, after its flush, callbacks, interceptor and synchronizations. */
    void afterCallbacks(SpringCommit.LastStep step) {
        new BeforeCommit(session.getTransactionCoordinator(), step).register();
    }

    /** Only this class may name the observer's type, which Hibernate lacks before 6.2. */
    private record BeforeCommit(TransactionCoordinator coordinator, SpringCommit.LastStep step)
            implements TransactionObserver {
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
                List<?> observers = (List<?>) new DirectFieldAccessor(coordinator).getPropertyValue("observers");
                return observers.get(observers.size() - 1) == this;
            } catch (RuntimeException e) {
                return false;
            }
        }

        @Override
        public void afterCompletion(boolean successful, boolean delayed) {}
    }

    /**
     * Reads all entities again. They stay managed: after a clear(), the application's references would keep their old
     * values, and changes to them would be lost. Pending changes are flushed first, since a refresh would discard them.
     */
    void refresh() {
        bypassSharedCache();
        if (session.isDirty()) {
            entities().forEach(each -> requireNoLostUpdate(each.getKey(), each.getValue()));
            if (!flushesAtCommit()) return;
            session.flush();
        }
        RefreshContext handled = detachDeleted();
        for (Map.Entry<Object, EntityEntry> each : entities()) {
            ((EventSource) session).refresh(each.getValue().getEntityName(), each.getKey(), handled);
        }
    }

    /** The refresh of a deleted row would fail the transaction. The returned context keeps cascades away from them. */
    private RefreshContext detachDeleted() {
        RefreshContext deleted = RefreshContext.create();
        for (Map.Entry<Object, EntityEntry> each : entities()) {
            if (rowOf(each.getValue()) != null) continue;
            deleted.add(each.getKey());
            session.detach(each.getKey());
        }
        return deleted;
    }

    /** Refuses a changed entity whose row someone else has changed too, since it was read. */
    private void requireNoLostUpdate(Object entity, EntityEntry entry) {
        if (isWritten(entry) || !isModified(entity, entry)) return; // a written row is locked since then
        Object[] row = rowOf(entry);
        if (row == null || entry.getPersister().findModified(row, entry.getLoadedState(), entity, session) != null) {
            throw HoldfastException.of(
                    "HF_RETRY",
                    entry.getEntityName() + " " + entry.getId() + " was changed before "
                            + "the guard, from values that are stale by now" + SqlErrors.REPEAT
                            + " with the guard first");
        }
    }

    /** Until the transaction ends, reads go past the second-level cache, which other machines do not update. */
    private void bypassSharedCache() {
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
        return session.isDirty() || entities().stream().anyMatch(each -> isWritten(each.getValue()));
    }

    private static boolean isWritten(EntityEntry entry) {
        return entry.getLockMode() == LockMode.WRITE;
    }

    private boolean isModified(Object entity, EntityEntry entry) {
        EntityPersister persister = entry.getPersister();
        Object[] loaded = entry.getLoadedState(); // null for a read-only entity
        return loaded != null && persister.findDirty(persister.getValues(entity), loaded, entity, session) != null;
    }

    private static boolean hasRow(EntityEntry entry) {
        boolean isManaged = entry.getStatus() == Status.MANAGED || entry.getStatus() == Status.READ_ONLY;
        return isManaged && entry.isExistsInDatabase();
    }

    private boolean flushesAtCommit() {
        return session.isTransactionInProgress() && session.getHibernateFlushMode() != FlushMode.MANUAL;
    }

    /** Returns the values that the database has now, or null if the row is deleted. */
    private Object[] rowOf(EntityEntry entry) {
        return entry.getPersister().getDatabaseSnapshot(entry.getId(), session);
    }

    /** Returns the entities that have a row. */
    private List<Map.Entry<Object, EntityEntry>> entities() {
        List<Map.Entry<Object, EntityEntry>> entities = new ArrayList<>();
        for (var each : session.getPersistenceContextInternal().reentrantSafeEntityEntries()) {
            if (hasRow(each.getValue())) entities.add(each);
        }
        return entities;
    }
}
