// SPDX-License-Identifier: MIT
package holdfast;

import static org.springframework.transaction.support.TransactionSynchronizationManager.*;

import java.sql.Connection;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import javax.sql.DataSource;
import org.hibernate.Session;
import org.springframework.beans.DirectFieldAccessor;
import org.springframework.jdbc.datasource.ConnectionHolder;
import org.springframework.orm.jpa.EntityManagerHolder;
import org.springframework.transaction.support.TransactionSynchronization;
import org.springframework.util.ClassUtils;

/** The guard and once inside {@code @Transactional}. Only this class needs Spring. */
public final class SpringGuards {
    private static final boolean HAS_HIBERNATE = ClassUtils.isPresent("org.hibernate.Session", null)
            && ClassUtils.isPresent("org.springframework.orm.jpa.EntityManagerHolder", null);

    private final DataSource dataSource;

    /** Takes the data source of the transaction manager. */
    public SpringGuards(DataSource dataSource) {
        this.dataSource = dataSource;
    }

    /** Locks and guards these names until the transaction has ended. It waits at most 10 s for the locks. */
    public void join(Store store, String... names) {
        Connection connection = connection();
        List<String> missing = new ArrayList<>(List.of(names));
        for (TransactionSynchronization each : getSynchronizations()) {
            // A rollback to a savepoint may have undone the earlier guard.
            if (each instanceof Joined joined && missing.removeAll(joined.names())) joined.grant().guard(connection);
        }
        if (missing.isEmpty()) return;
        if (HAS_HIBERNATE) Entities.requireNone();
        try {
            Grant grant = store.lockAll(missing, Option.waitAtMost(Duration.ofSeconds(10)));
            registerSynchronization(new Joined(missing, grant));
            grant.guard(connection);
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            throw HoldfastException.of("HF_CANCELLED", "the wait for " + missing + " was interrupted", e);
        }
    }

    /** Like {@link Jdbc#onceIn}. If the work fails, the transaction cannot commit, even after a checked exception. */
    public <E extends Exception> String onceIn(String key, Jdbc.Work<E> work, Option... options) throws E {
        Failed failed = new Failed();
        Connection connection = connection();
        registerSynchronization(failed);
        String result = Jdbc.onceIn(connection, key, () -> {
            failed.key = key;
            return work.run();
        }, options);
        failed.key = null;
        return result;
    }

    private Connection connection() {
        if (isActualTransactionActive() && getResource(dataSource) instanceof ConnectionHolder holder
                && commits(holder)) {
            return holder.getConnection();
        }
        throw HoldfastException.of("HF_ETRANSACTION", "no transaction is open on this data source; call this inside a "
                + "@Transactional method, and that method from another bean");
    }

    /** Spring also binds the connection of another data source that was merely used, and never commits it. */
    private static boolean commits(ConnectionHolder holder) {
        return !holder.isSynchronizedWithTransaction()
                || (Boolean) new DirectFieldAccessor(holder).getPropertyValue("transactionActive");
    }

    private record Joined(List<String> names, Grant grant) implements TransactionSynchronization {
        @Override
        public void afterCompletion(int status) { grant.end(null); }
    }

    /** A savepoint does not undo the changes of entities, which would commit without the mark. */
    private static final class Failed implements TransactionSynchronization {
        private String key;
        private boolean inTime;

        @Override
        public void beforeCompletion() { inTime = true; }

        /** Spring logs this. Nothing tells afterCommit() from the transaction any sooner. */
        @Override
        public void afterCompletion(int status) {
            if (!inTime) throw HoldfastException.of("HF_ETRANSACTION", "onceIn ran after the commit; use REQUIRES_NEW");
        }

        @Override
        public void beforeCommit(boolean readOnly) {
            if (key != null) throw HoldfastException.of("HF_ETRANSACTION", "rolled back, because " + key + " failed");
        }
    }

    private static final class Entities {
        static void requireNone() {
            for (Object resource : getResourceMap().values()) {
                if (resource instanceof EntityManagerHolder holder
                        && holder.getEntityManager().unwrap(Session.class).getStatistics().getEntityCount() > 0) {
                    throw HoldfastException.of("HF_ETRANSACTION", "entities were loaded before the lock, and would "
                            + "keep their old values; join first, or flush() and clear() the EntityManager before");
                }
            }
        }
    }
}
