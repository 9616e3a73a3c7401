// SPDX-License-Identifier: MIT
package holdfast.internal.spring.sessions;

import holdfast.HoldfastException;
import holdfast.internal.spring.thread.SpringThread;
import java.util.List;
import org.apache.ibatis.session.ExecutorType;
import org.mybatis.spring.SqlSessionHolder;

/** The part of {@link Sessions} that needs MyBatis. */
public final class MyBatisSessions {
    private MyBatisSessions() {}

    static boolean isInUse() {
        return !bound().isEmpty();
    }

    static void clearCaches() {
        bound().forEach(holder -> holder.getSqlSession().clearCache());
    }

    static void requireCacheBypass() {
        for (SqlSessionHolder holder : bound()) {
            if (!CacheBypass.isMissing(holder.getSqlSession().getConfiguration())) continue;
            String text = "the second-level cache of MyBatis could answer with values from before the lock; "
                    + "call MyBatisCacheBypass.install() on the session factory";
            throw HoldfastException.of("HF_ETRANSACTION", text);
        }
    }

    public static void flush() {
        bound().forEach(holder -> holder.getSqlSession().flushStatements());
    }

    /** Returns the sessions that delay their writes. MyBatis does not tell which statements they have. */
    static List<?> batches() {
        return bound().stream()
                .filter(holder -> holder.getExecutorType() == ExecutorType.BATCH)
                .toList();
    }

    private static List<SqlSessionHolder> bound() {
        return SpringThread.resources(SqlSessionHolder.class);
    }
}
