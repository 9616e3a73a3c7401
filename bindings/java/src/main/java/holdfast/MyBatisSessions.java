// SPDX-License-Identifier: MIT
package holdfast;

import java.util.List;
import org.apache.ibatis.session.ExecutorType;
import org.mybatis.spring.SqlSessionHolder;

/** The part of {@link Sessions} that needs MyBatis. */
final class MyBatisSessions {
    private MyBatisSessions() {}

    static void clearCaches() {
        bound().forEach(holder -> holder.getSqlSession().clearCache());
    }

    static void flush() {
        bound().forEach(holder -> holder.getSqlSession().flushStatements());
    }

    /** MyBatis does not tell whether a batch has statements. */
    static boolean haveBatch() {
        return bound().stream().anyMatch(holder -> holder.getExecutorType() == ExecutorType.BATCH);
    }

    private static List<SqlSessionHolder> bound() {
        return SpringThread.resources(SqlSessionHolder.class);
    }
}
