// SPDX-License-Identifier: MIT
package holdfast.internal.jdbc;

import holdfast.internal.base.Libraries;
import holdfast.internal.values.Refresh;
import java.sql.Connection;
import java.util.Collection;
import java.util.function.BooleanSupplier;
import javax.sql.DataSource;

/**
 * The one way from the general classes to a framework that begins transactions around their calls. Each method is about
 * the calling thread. The defaults are those of a program without a framework.
 */
public interface Framework {
    /** Its class is found by its name, because it uses all the packages that use this interface. */
    Framework CURRENT = Libraries.HAS_SPRING
            ? Libraries.create(Framework.class, "spring.transactions.SpringFramework")
            : new Framework() {};

    /** A transaction that the framework will commit. */
    interface Managed extends OpenTransaction {
        /** Takes transaction locks. The step returns whether any of them is new to the transaction. */
        void lockIn(BooleanSupplier step, Reload reload);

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

    /** Sees to it that the connection's transaction has its {@code LockedRows}. Returns their connection, or null. */
    default Connection follow(Connection connection) {
        return null;
    }

    /** Runs right after the first guard of these stamps in the connection's transaction. */
    default void afterGuard(Connection connection, Collection<String> stamps) {}

    /** Notes that the connection's transaction has met a conflict over these transaction locks. */
    default void noteRefusedLocks(Connection connection, Collection<String> names) {}

    /** Refuses a call that must begin a transaction of its own. */
    default void requireNoTransaction(String call) {}

    /** Runs before work that is done once for this key. */
    default void beforeOnce(String key) {}

    /** Returns what keeps the caches of an open transaction from answering with what they have read before a lock. */
    default Reload reload(Refresh refresh) {
        return Reload.NONE;
    }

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

    /** Returns the advice for a database that can have no guards, to be appended to a refusal. */
    default String adviceWithoutGuards() {
        return "";
    }
}
