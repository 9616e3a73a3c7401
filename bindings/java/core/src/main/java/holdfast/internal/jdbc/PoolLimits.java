// SPDX-License-Identifier: MIT
package holdfast.internal.jdbc;

import holdfast.internal.base.Libraries;
import java.util.List;
import java.util.Objects;
import javax.sql.DataSource;

/**
 * The settings of a pool, for which JDBC has no interface.
 *
 * @param size the most connections that the pool opens, or 0 if that is unknown
 * @param timeout in milliseconds, how long a caller may wait for one of them
 */
public record PoolLimits(long size, long timeout) {
    private static final PoolLimits UNKNOWN = new PoolLimits(0, Long.MAX_VALUE);

    private static final List<Kind> KINDS = List.of(
            new Kind(
                    Libraries.find("com.zaxxer.hikari.HikariDataSource"), "getMaximumPoolSize", "getConnectionTimeout"),
            new Kind(Libraries.find("com.alibaba.druid.pool.DruidDataSource"), "getMaxActive", "getMaxWait"));

    /** A pool's class, which is null if the program lacks it, and its public getters. */
    private record Kind(Class<?> type, String size, String timeout) {
        PoolLimits read(DataSource source) {
            Object pool = Wrappers.find(source, type);
            if (pool == null) return null;
            try {
                long millis = ((Number) Libraries.get(pool, timeout)).longValue();
                return new PoolLimits((Integer) Libraries.get(pool, size), millis > 0 ? millis : Long.MAX_VALUE);
            } catch (ReflectiveOperationException | RuntimeException e) {
                return null;
            }
        }
    }

    /** The source may be null. */
    public static PoolLimits of(DataSource source) {
        return KINDS.stream()
                .map(kind -> kind.read(source))
                .filter(Objects::nonNull)
                .findFirst()
                .orElse(UNKNOWN);
    }
}
