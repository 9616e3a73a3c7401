// SPDX-License-Identifier: MIT
package holdfast;

import java.lang.reflect.InvocationTargetException;
import java.sql.Connection;
import java.sql.Driver;
import java.sql.SQLException;
import java.util.Properties;
import java.util.concurrent.Callable;

/** Opens a connection to MySQL outside any pool, through the public methods of Connector/J or of MariaDB's driver. */
final class Connectors {
    /** The answer for any other driver. */
    static final Callable<Connection> UNKNOWN = () -> {
        throw new SQLException("the pool has no free connection, and Holdfast cannot open one with this driver");
    };

    /** In milliseconds. */
    private static final int TIMEOUT = 10_000;

    private static final Class<?> CONNECTOR_J = Libraries.find("com.mysql.cj.jdbc.JdbcConnection");
    private static final Class<?> MARIADB = Libraries.find("org.mariadb.jdbc.Connection");

    private Connectors() {}

    /** Returns what opens connections with the address, the account and the settings of this one. */
    static Callable<Connection> like(Connection model) {
        try {
            Object ofConnectorJ = Wrappers.find(model, CONNECTOR_J);
            if (ofConnectorJ != null) return likeConnectorJ(ofConnectorJ);
            Object ofMariadb = Wrappers.find(model, MARIADB);
            return ofMariadb == null ? UNKNOWN : likeMariadb(ofMariadb);
        } catch (ReflectiveOperationException | RuntimeException e) {
            return UNKNOWN;
        }
    }

    private static Callable<Connection> likeConnectorJ(Object model) throws ReflectiveOperationException {
        String url = (String) Wrappers.get(model, "getURL");
        Properties settings = (Properties) ((Properties) Wrappers.get(model, "getProperties")).clone();
        settings.setProperty("connectTimeout", Integer.toString(TIMEOUT));
        settings.setProperty("socketTimeout", Integer.toString(TIMEOUT));
        Class<?> driver = Libraries.find("com.mysql.cj.jdbc.NonRegisteringDriver");
        return () -> ((Driver) driver.getConstructor().newInstance()).connect(url, settings);
    }

    private static Callable<Connection> likeMariadb(Object model) throws ReflectiveOperationException {
        Object settings = Wrappers.get(Wrappers.get(model, "getContext"), "getConf");
        var connect = Libraries.find("org.mariadb.jdbc.Driver").getMethod("connect", settings.getClass());
        return () -> {
            try {
                Connection connection = (Connection) connect.invoke(null, settings);
                connection.setNetworkTimeout(Runnable::run, TIMEOUT);
                return connection;
            } catch (InvocationTargetException e) {
                throw e.getCause() instanceof SQLException cause ? cause : e;
            }
        };
    }
}
