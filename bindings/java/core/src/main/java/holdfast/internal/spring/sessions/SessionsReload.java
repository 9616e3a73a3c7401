// SPDX-License-Identifier: MIT
package holdfast.internal.spring.sessions;

import holdfast.internal.jdbc.Reload;
import holdfast.internal.spring.thread.SpringThread;
import holdfast.internal.values.Refresh;
import java.sql.Connection;
import java.util.ArrayList;
import java.util.List;

/** What one lock does to the thread's sessions. Only the session on the lock's connection can reload ahead. */
public final class SessionsReload implements Reload {
    private final Refresh refresh;
    /** Null unless a session has reloaded ahead. */
    private EntitySession ahead;

    /** For the commit. A call may begin its transaction again, which loses those that were scheduled. */
    private final List<Runnable> checks = new ArrayList<>();

    private boolean isConfirmed;
    /** What the reload ahead has thrown. It must not fail a call whose key is done, or that does not get its lock. */
    private RuntimeException conflict;

    public SessionsReload(Refresh refresh) {
        this.refresh = refresh;
    }

    @Override
    public boolean uses(Connection connection) {
        if (!SpringThread.commits(connection)) return false;
        EntitySession session = Sessions.committing(connection);
        return session != null && session.hasEntities(refresh);
    }

    @Override
    public void findChanges(Connection connection) {
        Sessions.committing(connection).hasUnsavedChanges();
    }

    @Override
    public boolean runAhead(Connection connection) {
        ahead = Sessions.committing(connection);
        try {
            return ahead.refreshWithoutFlush(refresh, checks::add);
        } catch (RuntimeException e) {
            conflict = e;
            return false;
        } finally {
            checks.forEach(SpringThread::beforeCommit);
        }
    }

    @Override
    public void confirm() {
        isConfirmed = true;
    }

    @Override
    public void afterLock() {
        if (conflict != null) throw Sessions.forbidCommit(conflict);
        checks.forEach(SpringThread::beforeCommit);
        Sessions.refresh(refresh, session -> {
            if (isConfirmed && session.equals(ahead)) session.bypassSharedCache();
            else LastReload.refreshUnlessCurrent(session, refresh);
        });
    }
}
