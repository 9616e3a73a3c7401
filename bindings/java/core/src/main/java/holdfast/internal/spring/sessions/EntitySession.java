// SPDX-License-Identifier: MIT
package holdfast.internal.spring.sessions;

import holdfast.internal.values.Refresh;
import java.sql.Connection;
import java.util.function.Consumer;

/** One session of an {@link Orm} that keeps track of entities. Two objects for the same session are equal. */
public interface EntitySession {
    /** The session's part of {@link EarlierEntities}. */
    interface Earlier {
        /** Brings the entities that a rollback has detached up to date. */
        void renew();

        void requireNoLostChange();
    }

    boolean isEmpty();

    /** Tells whether a lock with these options has entities to reload. */
    boolean hasEntities(Refresh refresh);

    boolean hasUnsavedChanges();

    /** Brings the entities up to date after a lock. Returns false if unsaved changes have prevented that. */
    boolean refresh(Refresh refresh);

    /** Like {@link #refresh}, but it writes nothing. Returns false if a reload under the lock must follow. */
    boolean refreshWithoutFlush(Refresh refresh, Consumer<Runnable> atCommit);

    /** Like {@link #refresh}, but an entity that would fail a lock stays as it is. */
    void refreshAfterOwnCommit(Refresh refresh);

    /** Until the transaction ends, reads go past the second-level cache, which other machines do not update. */
    void bypassSharedCache();

    /** Notes the entities, for the retries of a call. */
    Earlier watchEntities(Refresh refresh);

    /** Refuses a read-only transaction, whose commit would leave the changes of entities out. */
    void requireWritable();

    /** Refuses a work that has changed entities outside its transaction. */
    void requireInTransaction();

    /** Tells whether Spring commits the thread's transaction through this session. */
    boolean commits();

    boolean commits(Connection connection);

    boolean hasConnection();

    /** Tells whether the connection stays with the session after the transaction, as it does by default in Spring. */
    boolean keepsConnection();

    /** Sends the changes that the commit would send. */
    void flushBeforeCommit();

    /** Returns the action that turns the flush on again. */
    Runnable suspendFlush();

    /** Runs the step inside the session's commit, after its flush and callbacks. */
    void afterCallbacks(LastStep step);
}
