// SPDX-License-Identifier: MIT
package holdfast;

import java.sql.Connection;
import java.util.Map;
import java.util.function.BooleanSupplier;
import javax.sql.DataSource;

/**
 * The one way from the general classes to a framework that begins transactions around their calls. Each method is about
 * the calling thread. The defaults are those of a program without a framework.
 */
interface Framework {
    Framework CURRENT = Libraries.framework();

    /** Ties the exclusive locks of one store to the framework's transactions. */
    interface LockHooks {
        /** Takes the lock, in place of {@link ThreadLock#take}. */
        void lock(ThreadLock lock, Map<String, Object> request) throws InterruptedException;

        /** Returns an error for the caller, who gets it after the unlock, or null. */
        RuntimeException beforeUnlock(ThreadLock lock);

        /** Tells whether {@link #lock} has thrown this failure, which may be null, so that no unlock is due. */
        boolean hasRefused(RuntimeException failure);

        /** Runs before the application gets a grant. */
        void afterGrant(Grant grant);
    }

    /** A transaction that the framework will commit. */
    interface Managed extends OpenTransaction {
        /** Takes transaction locks. The step returns whether any of them is new to the transaction. */
        void lockIn(BooleanSupplier step, Refresh refresh);

        /** Makes sure that a mark on this connection commits only together with its work. */
        void prepareMark(Connection connection);

        /** Makes the commit fail, because the work of this key has failed. */
        void failCommit(String key, Throwable reason);
    }

    /** Returns the open transaction, or null if there is none whose end can be observed. */
    default Managed transaction() {
        return null;
    }

    /** Returns the transaction that will commit this connection, or null. */
    default Managed transactionOf(Connection connection) {
        return null;
    }

    /** Returns the rows that the connection's transaction has locked, or null if the framework will not commit it. */
    default LockedRows rowsOf(Connection connection) {
        return null;
    }

    /** Refuses a call that must begin a transaction of its own. */
    default void requireNoTransaction(String call) {}

    /** Runs before work that is done once for this key. */
    default void beforeOnce(String key) {}

    /** Keeps the caches of an open transaction from answering with what they have read before a lock. */
    default void forgetReads(Refresh refresh) {}

    /** Tells whether the framework keeps a connection for the thread. */
    default boolean occupiesConnection() {
        return false;
    }

    /** Returns the data source behind any routers, or null if they lead nowhere. */
    default DataSource targetOf(DataSource source) {
        return source;
    }

    /** Like {@link #targetOf}, but null if that has no second connection to give. */
    default DataSource poolOf(DataSource source) {
        return source;
    }

    /** Tells whether a connection's handler of this class only passes a commit on to its getTargetConnection(). */
    default boolean isPlainProxy(String className) {
        return false;
    }

    /** Returns the advice for a database that can have no guards, to be appended to a refusal. */
    default String adviceWithoutGuards() {
        return "";
    }

    /** Returns the cause of an error, which the framework's exceptions may keep elsewhere. */
    default Throwable causeOf(Throwable error) {
        return error.getCause();
    }
}
