// SPDX-License-Identifier: MIT
package holdfast.internal.spring.hibernate;

import holdfast.internal.spring.thread.SpringThread;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import org.hibernate.Hibernate;
import org.hibernate.engine.spi.EntityEntry;
import org.hibernate.engine.spi.PersistenceContext;
import org.hibernate.engine.spi.SessionImplementor;
import org.hibernate.engine.spi.Status;
import org.hibernate.event.spi.FlushEntityEvent;
import org.springframework.transaction.support.TransactionSynchronization;
import org.springframework.transaction.support.TransactionSynchronizationManager;

/** Follows one transaction of Spring, and tells the thread's suspended sessions which entities it has written. */
final class HibernateNesting implements TransactionSynchronization {
    /** Stands for the version of a deleted row. */
    static final Object DELETED = new Object();

    /** Null unless the thread has suspended a transaction. */
    private static final ThreadLocal<HibernateNesting> LAST_SUSPENDED = new ThreadLocal<>();

    /** This transaction's entry for each entity of a suspended session that it has changed. */
    private final Map<Outer, EntityEntry> written = new HashMap<>();

    private final HibernateNesting outer = LAST_SUSPENDED.get();
    private List<HibernateSession> sessions = List.of();

    private record Outer(HibernateHistory history, EntityEntry entry) {}

    static void afterBegin() {
        if (SpringThread.canObserveEnd()
                && SpringThread.find(HibernateNesting.class).isEmpty())
            TransactionSynchronizationManager.registerSynchronization(new HibernateNesting());
    }

    static void noteFlush(FlushEntityEvent event) {
        if (LAST_SUSPENDED.get() == null || !SpringThread.canObserveEnd()) return;
        EntityEntry entry = event.getEntityEntry();
        boolean isChanged = event.getDirtyProperties() != null || event.hasDirtyCollection();
        if (isChanged || !HibernateEntity.hasRow(entry))
            SpringThread.find(HibernateNesting.class).ifPresent(inner -> inner.noteWrite(entry));
    }

    private void noteWrite(EntityEntry entry) {
        for (HibernateNesting each = outer; each != null; each = each.outer) {
            each.sessions.forEach(suspended -> noteWrite(entry, suspended.session()));
        }
    }

    /** The write must continue the version that the suspended session knows, or it would hide a rival's. */
    private void noteWrite(EntityEntry entry, SessionImplementor suspended) {
        PersistenceContext context = suspended.getPersistenceContextInternal();
        Object object = context.getEntity(entry.getEntityKey());
        EntityEntry own = object == null ? null : context.getEntry(object);
        if (own == null || own == entry || own.getPersister() != entry.getPersister()) return;
        HibernateEntity entity = new HibernateEntity(suspended, object, own);
        HibernateHistory history = HibernateInternals.historyOf(suspended);
        Object known = history.versionOfInnerTransaction(entity);
        if (known == DELETED || !Hibernate.isInitialized(object)) return;
        if (known == null) known = entity.persister.getVersion(object);
        if (entity.isSameVersion(known, entry.getVersion())) written.put(new Outer(history, own), entry);
    }

    @Override
    public void suspend() {
        sessions = HibernateOrm.bound();
        LAST_SUSPENDED.set(this);
    }

    @Override
    public void resume() {
        if (outer == null) LAST_SUSPENDED.remove();
        else LAST_SUSPENDED.set(outer);
    }

    @Override
    public void afterCommit() {
        written.forEach((each, entry) -> each.history.noteInnerTransaction(
                each.entry, entry.getStatus() == Status.GONE ? DELETED : entry.getVersion()));
    }
}
