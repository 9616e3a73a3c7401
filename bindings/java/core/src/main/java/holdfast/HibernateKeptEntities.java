// SPDX-License-Identifier: MIT
package holdfast;

import java.util.IdentityHashMap;
import java.util.List;
import java.util.Map;
import org.hibernate.SessionEventListener;
import org.hibernate.StaleStateException;
import org.hibernate.engine.spi.EntityEntry;
import org.hibernate.engine.spi.SessionImplementor;

/**
 * The stale entities that a lock is not for, and that no version protects. They keep their values, because a reload
 * would change what the program has checked. Until the transaction ends, a flush that would write one of them fails.
 */
@SuppressWarnings("serial") // the map is empty outside a transaction
final class HibernateKeptEntities implements SessionEventListener {
    private final SessionImplementor session;
    /** With the entry that each had at the lock. A reload replaces it. */
    private final Map<HibernateEntity, EntityEntry> entries = new IdentityHashMap<>();

    private HibernateKeptEntities(SessionImplementor session) {
        this.session = session;
    }

    static void watch(SessionImplementor session, List<HibernateEntity> entities) {
        if (entities.isEmpty()) return;
        HibernateKeptEntities listener = new HibernateKeptEntities(session);
        entities.forEach(each -> listener.entries.put(each, each.entry()));
        session.addEventListeners(listener);
    }

    /** Spring translates the exception as it does that of a version. */
    @Override
    public void flushStart() {
        entries.forEach((entity, entry) -> {
            boolean isKept = entry != null && entity.entry() == entry;
            if (isKept && (!entity.isManaged() || entity.dirtyAttributes().length > 0)) {
                throw new StaleStateException(HibernateVersions.evictAndExplain(session, entity));
            }
        });
    }

    @Override
    public void partialFlushStart() {
        if (new HibernateChanges(session).flushAtCommit()) flushStart();
    }

    @Override
    public void transactionCompletion(boolean successful) {
        entries.clear();
    }
}
