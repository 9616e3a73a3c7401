// SPDX-License-Identifier: MIT
package holdfast.internal.jdbc;

import static holdfast.internal.base.Libraries.get;

import holdfast.HoldfastException;
import holdfast.internal.base.Libraries;
import java.sql.Connection;
import java.util.Map;

/** What the guards need behind ShardingSphere. */
public final class Shards {
    private static final Class<?> CONNECTION =
            Libraries.find("org.apache.shardingsphere.driver.jdbc.core.connection.ShardingSphereConnection");

    private Shards() {}

    public static boolean wraps(Connection connection) {
        return Wrappers.find(connection, CONNECTION) != null;
    }

    /** ShardingSphere sends a statement that names no table to any one of its databases. */
    static void requireOne(Connection connection) {
        Object sharded = Wrappers.find(connection, CONNECTION);
        if (sharded == null || hasOneDatabase(sharded)) return;
        String text = "ShardingSphere spreads this transaction over several databases, so a guard or a mark would not "
                + "be where the data is; use a transaction manager on the data source of one database"
                + Framework.CURRENT.adviceWithoutGuards();
        throw HoldfastException.of("HF_ETRANSACTION", text);
    }

    /**
     * After any error of PostgreSQL, ShardingSphere turns the commit into a silent rollback, even with a savepoint. So
     * a missing routine, which the caller may tolerate, must cause no error, and a refusal must forbid the commit.
     */
    public static void guardOnPostgresql(Database database, String stamp, long wait) {
        String probe = "SELECT has_function_privilege(to_regproc('holdfast_join'), 'EXECUTE')";
        if (!database.query(probe, row -> row.getBoolean(1))) {
            String text = "this database lacks holdfast_join, or this account may not call it; install the guards"
                    + Framework.CURRENT.adviceWithoutGuards();
            throw HoldfastException.of("HF_ETRANSACTION", text);
        }
        sendOrForbidCommit(database, () -> database.execute("SELECT holdfast_join(?, ?)", stamp, wait));
    }

    public static void sendOrForbidCommit(Database database, Runnable statement) {
        try {
            statement.run();
        } catch (HoldfastException e) {
            Framework.Managed managed = Framework.CURRENT.transactionOf(database.connection);
            if (managed != null) managed.failCommit(e);
            throw e;
        }
    }

    /** Replicas count too, because it sends such statements to them even inside a transaction. */
    private static boolean hasOneDatabase(Object connection) {
        try {
            return ((Map<?, ?>) get(logicalDatabase(connection), "getResourceMetaData", "getStorageUnits")).size() == 1;
        } catch (ReflectiveOperationException | RuntimeException e) {
            return false;
        }
    }

    private static Object logicalDatabase(Object connection) throws ReflectiveOperationException {
        Object all = get(connection, "getContextManager", "getMetaDataContexts", "getMetaData");
        return all.getClass().getMethod("getDatabase", String.class).invoke(all, nameOf(connection));
    }

    private static Object nameOf(Object connection) throws ReflectiveOperationException {
        try {
            return get(connection, "getCurrentDatabaseName");
        } catch (NoSuchMethodException e) {
            return get(connection, "getDatabaseName"); // in older versions
        }
    }
}
