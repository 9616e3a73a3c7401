// SPDX-License-Identifier: MIT
package holdfast.internal.jdbc;

import static holdfast.internal.base.Libraries.get;

import java.lang.reflect.Proxy;
import java.sql.Connection;
import java.sql.SQLException;
import java.sql.Wrapper;
import java.util.List;
import java.util.Objects;

/**
 * Looks through the wrappers of a connection. The commit() of an unknown wrapper or driver may send statements of its
 * own, or hide a failure. Whatever cannot be inspected counts as unknown.
 */
public final class Wrappers {
    private static final String CONNECTOR_J = "com.mysql.cj.jdbc.ConnectionImpl";
    private static final String LAZY_PROXY =
            "org.springframework.jdbc.datasource.LazyConnectionDataSourceProxy$LazyConnectionInvocationHandler";

    private Wrappers() {}

    /** Returns the driver's own connection if commit() is known to do nothing but commit it, or else null. */
    public static Connection plainDriver(Connection connection) {
        try {
            return lookThrough(connection);
        } catch (SQLException | ReflectiveOperationException | RuntimeException e) {
            return null;
        }
    }

    /** Returns the connection behind a pool's wrapper, or the wrapper itself if the pool does not tell. */
    static Connection unwrap(Connection connection) {
        try {
            Connection inner = connection.unwrap(Connection.class);
            return inner == null ? connection : inner;
        } catch (SQLException | RuntimeException e) {
            return connection;
        }
    }

    /** Returns the driver's own connection, or the nearest to it that can be found. */
    public static Connection innermost(Connection connection) {
        Connection driver = plainDriver(connection);
        return driver != null ? driver : unwrap(connection);
    }

    public static boolean isSame(Connection one, Connection other) {
        return one == other || unwrap(one) == unwrap(other);
    }

    /** Returns the layer of this type, or null if there is none, or if the type is null. */
    public static <T> T find(Wrapper outer, Class<T> type) {
        try {
            return type != null && outer.isWrapperFor(type) ? outer.unwrap(type) : null;
        } catch (SQLException | RuntimeException e) {
            return null;
        }
    }

    /** Returns null unless the object is a proxy. */
    public static Object handlerOf(Object object) {
        return object != null && Proxy.isProxyClass(object.getClass()) ? Proxy.getInvocationHandler(object) : null;
    }

    public static boolean isConnectorJ(Connection driver) {
        return nameOf(driver).equals(CONNECTOR_J);
    }

    private static Connection lookThrough(Object layer) throws SQLException, ReflectiveOperationException {
        Connection connection = (Connection) layer;
        return switch (nameOf(connection)) {
            case "org.postgresql.jdbc.PgConnection", "org.mariadb.jdbc.Connection" -> connection;
            case CONNECTOR_J -> hasInterceptors(connection) ? null : connection;
            case "com.zaxxer.hikari.pool.HikariProxyConnection" -> lookThrough(connection.unwrap(Connection.class));
            case "com.alibaba.druid.pool.DruidPooledConnection", "com.alibaba.druid.pool.DruidStatementConnection" ->
                lookThrough(get(connection, "getConnection"));
            case "com.alibaba.druid.proxy.jdbc.ConnectionProxyImpl" ->
                hasForeignFilters(connection) ? null : lookThrough(get(connection, "getRawObject"));
            case LAZY_PROXY -> lookThrough(get(connection, "getTargetConnection"));
            default -> null;
        };
    }

    private static boolean hasInterceptors(Connection ofConnectorJ) throws ReflectiveOperationException {
        Object properties = get(ofConnectorJ, "getPropertySet");
        for (String name : List.of("connectionLifecycleInterceptors", "queryInterceptors")) {
            Object property = properties
                    .getClass()
                    .getMethod("getStringProperty", String.class)
                    .invoke(properties, name);
            if (get(property, "getValue") != null) return true;
        }
        return false;
    }

    private static boolean hasForeignFilters(Connection ofDruid) throws ReflectiveOperationException {
        List<?> filters = (List<?>) get(ofDruid, "getDirectDataSource", "getProxyFilters");
        return filters.stream().anyMatch(filter -> !nameOf(filter).startsWith("com.alibaba.druid."));
    }

    private static String nameOf(Object object) {
        return Objects.requireNonNullElse(handlerOf(object), object).getClass().getName();
    }
}
