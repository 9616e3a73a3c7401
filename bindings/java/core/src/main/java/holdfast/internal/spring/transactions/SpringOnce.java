// SPDX-License-Identifier: MIT
package holdfast.internal.spring.transactions;

import static org.springframework.transaction.support.TransactionSynchronizationManager.registerSynchronization;

import holdfast.HoldfastException;
import holdfast.internal.base.Work;
import holdfast.internal.guards.OnceIn;
import holdfast.internal.spring.thread.RouteWatch;
import holdfast.internal.spring.thread.SpringConnections;
import holdfast.internal.spring.thread.SpringThread;
import holdfast.internal.values.Encoding;
import java.sql.Connection;
import java.util.Map;
import java.util.concurrent.atomic.AtomicBoolean;
import javax.sql.DataSource;
import org.springframework.transaction.support.TransactionSynchronization;

/** Does work once in Spring's open transaction, which cannot commit after a failure of that work. */
public final class SpringOnce {
    private SpringOnce() {}

    public static <T, E extends Exception> T run(
            DataSource dataSource, String key, Encoding<T> codec, Work<T, E> work, Map<String, Object> options)
            throws E {
        Connection connection = SpringConnections.require(dataSource);
        AtomicBoolean hasBegun = new AtomicBoolean();
        registerSynchronization(new TooLate());
        Runnable watchRoute = RouteWatch.beforeGuard(dataSource, connection);
        Work<T, E> watched = () -> {
            hasBegun.set(true);
            watchRoute.run();
            return work.run();
        };
        try {
            return OnceIn.call(connection, key, codec, watched, options);
        } catch (Throwable error) {
            if (hasBegun.get()) SpringThread.forbidCommit(key, error);
            throw error;
        } finally {
            if (!hasBegun.get()) watchRoute.run();
        }
    }

    /** Reports a call from afterCommit(), which nothing tells from one in the transaction any sooner. */
    private static final class TooLate implements TransactionSynchronization {
        private boolean inTime;

        @Override
        public void beforeCompletion() {
            inTime = true;
        }

        /** Spring logs this exception. */
        @Override
        public void afterCompletion(int status) {
            if (!inTime) throw HoldfastException.of("HF_ETRANSACTION", "onceIn ran after the commit; use REQUIRES_NEW");
        }
    }
}
