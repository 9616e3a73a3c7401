// SPDX-License-Identifier: MIT
package holdfast.internal.spring.thread;

import holdfast.internal.base.Libraries;
import holdfast.internal.jdbc.Wrappers;
import java.lang.reflect.Method;
import javax.sql.DataSource;
import org.springframework.jdbc.datasource.SingleConnectionDataSource;
import org.springframework.jdbc.datasource.lookup.AbstractRoutingDataSource;
import org.springframework.util.ReflectionUtils;

/** Asks the routing data sources of Spring and of dynamic-datasource where they lead. This class needs spring-jdbc. */
public final class Routers {
    private static final Class<?> DYNAMIC =
            Libraries.find("com.baomidou.dynamic.datasource.ds.AbstractRoutingDataSource");

    private Routers() {}

    static boolean routes(DataSource dataSource) {
        return routerOf(dataSource) != null;
    }

    /** Returns the data source from which this thread would get a connection now, or null if it would get none. */
    public static DataSource currentTarget(DataSource dataSource) {
        Object router = routerOf(dataSource);
        if (router == null) return dataSource;
        String name = router instanceof AbstractRoutingDataSource ? "determineTargetDataSource" : "determineDataSource";
        Method determine = ReflectionUtils.findMethod(router.getClass(), name);
        ReflectionUtils.makeAccessible(determine);
        try {
            return currentTarget((DataSource) ReflectionUtils.invokeMethod(determine, router));
        } catch (IllegalStateException e) {
            return null;
        }
    }

    /** Like {@link #currentTarget}, but null if that has no second connection to give. */
    public static DataSource currentPool(DataSource dataSource) {
        DataSource target = currentTarget(dataSource);
        return target instanceof SingleConnectionDataSource ? null : target;
    }

    private static Object routerOf(DataSource dataSource) {
        Object dynamic = Wrappers.find(dataSource, DYNAMIC);
        return dynamic != null ? dynamic : Wrappers.find(dataSource, AbstractRoutingDataSource.class);
    }
}
