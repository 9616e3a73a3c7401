// SPDX-License-Identifier: MIT
package holdfast.internal.jdbc;

import holdfast.internal.base.Libraries;
import java.sql.Connection;

/**
 * Reads from the driver whether MySQL has begun a transaction. The server says that with each reply, but has no
 * variable for it. A SET that fails inside a transaction would tell too. But SET TRANSACTION replaces what the program
 * has chosen for its next transaction, and ProxySQL stops routing a connection after a SET that it does not know.
 */
public final class MysqlStatus {
    private static final Class<?> CONNECTOR_J = Libraries.find("com.mysql.cj.jdbc.JdbcConnection");
    private static final Class<?> MARIADB = Libraries.find("org.mariadb.jdbc.Connection");
    private static final int IN_TRANSACTION = 1;

    private MysqlStatus() {}

    /** Without autocommit, a transaction begins with its first use of a table. An unknown driver gives true. */
    public static boolean mayHaveBegun(Connection connection) {
        if (Shards.wraps(connection)) return true;
        new Database(connection).send("SELECT 1"); // the last reply may have been an error, which has no status
        try {
            Object driver = Wrappers.find(connection, CONNECTOR_J);
            if (driver != null) return (Boolean) ask(driver, "getSession", "getServerSession", "inTransactionOnServer");
            driver = Wrappers.find(connection, MARIADB);
            return driver == null || ((Integer) ask(driver, "getContext", "getServerStatus") & IN_TRANSACTION) != 0;
        } catch (ReflectiveOperationException e) {
            return true;
        }
    }

    /** Calls each getter through the type that the one before declares, since a module may hide the class itself. */
    private static Object ask(Object driver, String... getters) throws ReflectiveOperationException {
        Object value = driver;
        Class<?> type = driver.getClass();
        for (String name : getters) {
            var getter = type.getMethod(name);
            value = getter.invoke(value);
            type = getter.getReturnType();
        }
        return value;
    }
}
