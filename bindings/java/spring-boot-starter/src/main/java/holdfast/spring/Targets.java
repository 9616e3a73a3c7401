// SPDX-License-Identifier: MIT
package holdfast.spring;

import holdfast.internal.base.Libraries;
import holdfast.internal.jdbc.Wrappers;
import java.lang.reflect.Method;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import javax.sql.DataSource;
import org.springframework.util.ClassUtils;
import org.springframework.util.ReflectionUtils;

/** Finds the databases that {@code holdfast.guards.targets} names behind a routing data source. */
final class Targets {
    private static final String ALL = "*";
    private static final Class<?> SPRING =
            Libraries.find("org.springframework.jdbc.datasource.lookup.AbstractRoutingDataSource");
    private static final Class<?> DYNAMIC = Libraries.find("com.baomidou.dynamic.datasource.DynamicRoutingDataSource");

    private Targets() {}

    /** Returns the data source itself if it does not route, or if there are no names. */
    static List<DataSource> of(DataSource dataSource, List<String> names) {
        Map<String, DataSource> routes = names.isEmpty() ? null : routesOf(dataSource);
        if (routes == null) return List.of(dataSource);
        if (names.contains(ALL)) return routes.values().stream().distinct().toList();
        if (routes.keySet().containsAll(names))
            return names.stream().map(routes::get).toList();
        throw new IllegalStateException(
                "holdfast.guards.targets names " + names + ", but the data source has " + routes.keySet());
    }

    /** Like {@link #of}, but without names it has no database of a router, whose default may serve no tenant. */
    static List<DataSource> known(DataSource dataSource, List<String> names) {
        return names.isEmpty() && routesOf(dataSource) != null ? List.of() : of(dataSource, names);
    }

    private static Map<String, DataSource> routesOf(DataSource dataSource) {
        Object spring = Wrappers.find(dataSource, SPRING);
        Object dynamic = spring == null ? Wrappers.find(dataSource, DYNAMIC) : null;
        if (spring == null && dynamic == null) return null;
        Map<?, ?> byKey =
                (Map<?, ?>) (spring != null ? get(spring, "getResolvedDataSources") : get(dynamic, "getDataSources"));
        Map<String, DataSource> routes = new LinkedHashMap<>();
        byKey.forEach((key, target) -> routes.put(String.valueOf(key), (DataSource) target));
        if (spring != null && get(spring, "getResolvedDefaultDataSource") instanceof DataSource fallback) {
            routes.putIfAbsent("default", fallback);
        }
        return routes;
    }

    private static Object get(Object router, String getter) {
        Method method = ClassUtils.getMethod(router.getClass(), getter);
        ReflectionUtils.makeAccessible(method);
        return ReflectionUtils.invokeMethod(method, router);
    }
}
