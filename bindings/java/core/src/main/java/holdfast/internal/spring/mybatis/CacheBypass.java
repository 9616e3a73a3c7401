// SPDX-License-Identifier: MIT
package holdfast.internal.spring.mybatis;

import holdfast.HoldfastException;
import holdfast.internal.guards.LockIn;
import holdfast.internal.spring.sessions.Sessions;
import org.apache.ibatis.cache.Cache;
import org.apache.ibatis.cache.CacheKey;
import org.apache.ibatis.cache.decorators.BlockingCache;
import org.apache.ibatis.executor.Executor;
import org.apache.ibatis.mapping.BoundSql;
import org.apache.ibatis.mapping.MappedStatement;
import org.apache.ibatis.plugin.Interceptor;
import org.apache.ibatis.plugin.Intercepts;
import org.apache.ibatis.plugin.Invocation;
import org.apache.ibatis.plugin.Signature;
import org.apache.ibatis.reflection.SystemMetaObject;
import org.apache.ibatis.session.Configuration;
import org.apache.ibatis.session.ResultHandler;
import org.apache.ibatis.session.RowBounds;

/** The inside of {@code MyBatisCacheBypass}. */
public final class CacheBypass {
    private CacheBypass() {}

    public static void install(Configuration configuration) {
        if (!isInstalled(configuration)) configuration.addInterceptor(new Plugin(configuration));
    }

    /** Tells whether a guarded transaction may have got a cached value from this configuration's statements. */
    static boolean isMissing(Configuration configuration) {
        if (!hasCaches(configuration) || isInstalled(configuration)) return false;
        for (Object each : configuration.getMappedStatements().toArray()) {
            if (each instanceof MappedStatement query && query.getCache() != null && query.isUseCache()) return true;
        }
        return false;
    }

    private static boolean isInstalled(Configuration configuration) {
        return configuration.getInterceptors().stream().anyMatch(Plugin.class::isInstance);
    }

    private static boolean hasCaches(Configuration configuration) {
        return configuration.isCacheEnabled() && !configuration.getCacheNames().isEmpty();
    }

    /** Gives each statement's cache a wrapper. The plugin alone would not do, because nested selects pass no plugin. */
    @Intercepts({
        @Signature(
                type = Executor.class,
                method = "query",
                args = {MappedStatement.class, Object.class, RowBounds.class, ResultHandler.class}),
        @Signature(
                type = Executor.class,
                method = "query",
                args = {
                    MappedStatement.class,
                    Object.class,
                    RowBounds.class,
                    ResultHandler.class,
                    CacheKey.class,
                    BoundSql.class
                })
    })
    private static final class Plugin implements Interceptor {
        private final Configuration configuration;
        private volatile int wrappedCount;

        Plugin(Configuration configuration) {
            this.configuration = configuration;
        }

        @Override
        public Object intercept(Invocation invocation) throws Throwable {
            if (hasCaches(configuration)) {
                if (configuration.getMappedStatementNames().size() != wrappedCount) wrapAll();
                wrap((MappedStatement) invocation.getArgs()[0]); // another plugin may have made a statement of its own
            }
            return invocation.proceed();
        }

        /** The collection also has entries that are no statements, for ambiguous short names. */
        private synchronized void wrapAll() {
            Object[] all = configuration.getMappedStatements().toArray();
            for (Object each : all) {
                if (each instanceof MappedStatement statement) wrap(statement);
            }
            wrappedCount = all.length;
        }

        private static void wrap(MappedStatement statement) {
            Cache cache = statement.getCache();
            if (cache == null || cache instanceof Bypass) return;
            SystemMetaObject.forObject(statement).setValue("cache", new Bypass(cache));
        }
    }

    /** A cache that has no entries for a guarded transaction. Like MyBatis' own caches, it is compared by its id. */
    private record Bypass(Cache cache) implements Cache {
        @Override
        public Object getObject(Object key) {
            if (!Sessions.isGuarded() && !LockIn.isInWork()) return cache.getObject(key);
            if (!(cache instanceof BlockingCache)) return null;
            String text = "the blocking cache of " + getId() + " cannot be bypassed under a guard; "
                    + "set useCache to false on this statement, or blocking to false on the cache";
            throw HoldfastException.of("HF_ETRANSACTION", text);
        }

        @Override
        public String getId() {
            return cache.getId();
        }

        @Override
        public void putObject(Object key, Object value) {
            cache.putObject(key, value);
        }

        @Override
        public Object removeObject(Object key) {
            return cache.removeObject(key);
        }

        @Override
        public void clear() {
            cache.clear();
        }

        @Override
        public int getSize() {
            return cache.getSize();
        }

        @Override
        public boolean equals(Object other) {
            return other instanceof Cache that && getId().equals(that.getId());
        }

        @Override
        public int hashCode() {
            return getId().hashCode();
        }
    }
}
