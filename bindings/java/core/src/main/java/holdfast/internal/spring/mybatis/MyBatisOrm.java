// SPDX-License-Identifier: MIT
package holdfast.internal.spring.mybatis;

import holdfast.HoldfastException;
import holdfast.internal.spring.sessions.Orm;
import holdfast.internal.spring.thread.SpringThread;
import java.util.List;
import org.apache.ibatis.session.ExecutorType;
import org.mybatis.spring.SqlSessionHolder;

/** The sessions of MyBatis that Spring has bound to the calling thread. */
public final class MyBatisOrm implements Orm {
    @Override
    public boolean mayHaveRead() {
        return !bound().isEmpty();
    }

    @Override
    public void clearCaches() {
        bound().forEach(holder -> holder.getSqlSession().clearCache());
    }

    @Override
    public void requireCacheBypass() {
        for (SqlSessionHolder holder : bound()) {
            if (!CacheBypass.isMissing(holder.getSqlSession().getConfiguration())) continue;
            String text = "the second-level cache of MyBatis could answer with values from before the lock; "
                    + "call MyBatisCacheBypass.install() on the session factory";
            throw HoldfastException.of("HF_ETRANSACTION", text);
        }
    }

    @Override
    public void flushStatements() {
        bound().forEach(holder -> holder.getSqlSession().flushStatements());
    }

    /** Returns the sessions that delay their writes. MyBatis does not tell which statements they have. */
    @Override
    public List<?> unsentWrites() {
        return bound().stream()
                .filter(holder -> holder.getExecutorType() == ExecutorType.BATCH)
                .toList();
    }

    private static List<SqlSessionHolder> bound() {
        return SpringThread.resources(SqlSessionHolder.class);
    }
}
