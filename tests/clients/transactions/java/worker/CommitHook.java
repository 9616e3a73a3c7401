// SPDX-License-Identifier: MIT
import java.lang.reflect.InvocationHandler;
import java.lang.reflect.InvocationTargetException;
import java.lang.reflect.Method;
import java.lang.reflect.Proxy;
import java.sql.Connection;
import java.sql.SQLException;
import javax.sql.DataSource;

/** The commit() of a wrapper around each connection, as a library for tracing or auditing has one. */
interface CommitHook {
    /** Runs in place of the connection's own commit(). */
    void commit(Connection connection) throws SQLException;

    static DataSource wrap(DataSource pool, CommitHook hook) {
        return proxy(DataSource.class, (self, method, arguments) -> {
            if (method.getName().equals("equals")) return self == arguments[0];
            Object result = forward(pool, method, arguments);
            return result instanceof Connection connection ? wrap(connection, hook) : result;
        });
    }

    private static Connection wrap(Connection connection, CommitHook hook) {
        return proxy(Connection.class, (self, method, arguments) -> {
            if (!method.getName().equals("commit")) return forward(connection, method, arguments);
            hook.commit(connection);
            return null;
        });
    }

    private static <T> T proxy(Class<T> type, InvocationHandler handler) {
        return type.cast(Proxy.newProxyInstance(CommitHook.class.getClassLoader(), new Class<?>[] {type}, handler));
    }

    private static Object forward(Object target, Method method, Object[] arguments) throws Throwable {
        try {
            return method.invoke(target, arguments);
        } catch (InvocationTargetException e) {
            throw e.getCause();
        }
    }
}
