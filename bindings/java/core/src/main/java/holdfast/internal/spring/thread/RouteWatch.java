// SPDX-License-Identifier: MIT
package holdfast.internal.spring.thread;

import holdfast.HoldfastException;
import holdfast.internal.jdbc.Wrappers;
import java.lang.reflect.InvocationHandler;
import java.lang.reflect.InvocationTargetException;
import java.lang.reflect.Method;
import java.lang.reflect.Proxy;
import java.sql.Connection;
import java.util.Set;
import javax.sql.DataSource;
import org.springframework.beans.DirectFieldAccessor;
import org.springframework.jdbc.datasource.ConnectionProxy;
import org.springframework.jdbc.datasource.LazyConnectionDataSourceProxy;

/**
 * Spring's lazy proxy lets a transaction's first statement choose the database of a routing data source. A guard takes
 * that choice away from the work. So this watch stands behind the proxy until the work's first statement, and refuses
 * that statement if it would have gone elsewhere.
 */
public final class RouteWatch implements InvocationHandler {
    private static final Set<String> STATEMENTS = Set.of("createStatement", "prepareStatement", "prepareCall");
    private static final String TARGET = "target";

    private final DataSource dataSource;
    private final DirectFieldAccessor lazyProxy;
    private final DataSource chosen;
    private Object target;

    private RouteWatch(DataSource dataSource, DirectFieldAccessor lazyProxy) {
        this.dataSource = dataSource;
        this.lazyProxy = lazyProxy;
        chosen = Routers.currentTarget(dataSource);
    }

    /** Call it before Holdfast's own statements, and run the returned action after them. */
    public static Runnable beforeGuard(DataSource dataSource, Connection connection) {
        if (!isLazyRouter(dataSource, connection)) return () -> {};
        DirectFieldAccessor lazyProxy = new DirectFieldAccessor(handlerOf(connection));
        Object target = lazyProxy.getPropertyValue(TARGET);
        if (target == null) return new RouteWatch(dataSource, lazyProxy)::start;
        if (!(Wrappers.handlerOf(target) instanceof RouteWatch earlier)) return () -> {}; // the work has chosen
        earlier.stop();
        return earlier::start;
    }

    static boolean isLazyRouter(DataSource dataSource, Connection connection) {
        Object handler = handlerOf(connection);
        boolean isLazy =
                handler != null && handler.getClass().getEnclosingClass() == LazyConnectionDataSourceProxy.class;
        return isLazy && Routers.routes(dataSource);
    }

    private static Object handlerOf(Connection connection) {
        return Wrappers.handlerOf(Wrappers.find(connection, ConnectionProxy.class));
    }

    private void start() {
        target = lazyProxy.getPropertyValue(TARGET);
        if (target == null) return;
        Class<?>[] types = {Connection.class};
        lazyProxy.setPropertyValue(TARGET, Proxy.newProxyInstance(RouteWatch.class.getClassLoader(), types, this));
    }

    private void stop() {
        lazyProxy.setPropertyValue(TARGET, target);
    }

    @Override
    public Object invoke(Object proxy, Method method, Object[] arguments) throws Throwable {
        if (STATEMENTS.contains(method.getName())) {
            if (Routers.currentTarget(dataSource) != chosen) throw refuse();
            stop();
        }
        try {
            return method.invoke(target, arguments);
        } catch (InvocationTargetException e) {
            throw e.getCause();
        }
    }

    private static HoldfastException refuse() {
        String text = "the routing data source has changed its target since the guard, so this statement would reach "
                + "the wrong database; choose the tenant before the call, or give its aspect @Order(0)";
        HoldfastException refusal = HoldfastException.of("HF_ETRANSACTION", text);
        if (SpringThread.canObserveEnd()) SpringThread.forbidCommit(refusal);
        return refusal;
    }
}
