// SPDX-License-Identifier: MIT
package shop;

import static java.nio.charset.StandardCharsets.UTF_8;

import jakarta.persistence.EntityManager;
import java.time.Duration;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import org.springframework.jdbc.UncategorizedSQLException;
import org.springframework.jdbc.core.simple.JdbcClient;
import org.springframework.stereotype.Component;
import org.springframework.transaction.PlatformTransactionManager;
import org.springframework.transaction.TransactionDefinition;
import org.springframework.transaction.TransactionStatus;
import org.springframework.transaction.support.TransactionSynchronizationManager;

/** Keeps the order: acquire, begin, guard, work, commit, release. The work must load its entities itself. */
@Component
public class Guards {
    private static final Logger LOG = LoggerFactory.getLogger(Guards.class);
    private static final int TRIES = 3;

    public interface Work<T, E extends Exception> {
        T run() throws E;
    }

    /** A later holder of the lock has been here. The work has not begun. */
    public static class Stale extends RuntimeException {
        private static final long serialVersionUID = 1;

        Stale(UncategorizedSQLException refusal) {
            super(refusal.getSQLException().getMessage(), refusal);
        }
    }

    private static class Done extends RuntimeException {
        private static final long serialVersionUID = 1;
    }

    private final Locks locks;
    private final PlatformTransactionManager transactions;
    private final EntityManager entities;
    private final JdbcClient sql;

    Guards(Locks locks, PlatformTransactionManager transactions, EntityManager entities, JdbcClient sql) {
        this.locks = locks;
        this.transactions = transactions;
        this.entities = entities;
        this.sql = sql;
    }

    /** Runs the work in a new, guarded transaction under the lock. If the guard refuses, it acquires again. */
    public <T, E extends Exception> T transaction(String name, Work<T, E> work) throws E {
        if (TransactionSynchronizationManager.isActualTransactionActive()) {
            throw new IllegalStateException("the lock " + name + " would be released before the open transaction"
                + " commits; call this outside @Transactional");
        }
        for (int tries = 1; ; tries++) {
            try (Locks.Grant grant = locks.acquire(name)) {
                return commitOrRollBack(() -> {
                    call("SELECT holdfast_guard(?)", grant.stamp());
                    entities.clear(); // JPA would answer from what it loaded before the lock
                    return work.run();
                });
            } catch (Stale stale) {
                if (tries == TRIES) {
                    throw stale;
                }
                LOG.warn("the guard refused a grant of {}: {}", name, stale.getMessage());
            }
        }
    }

    /** The same, but a mark commits with the work. While it is kept, a repeat returns the first result. */
    public <E extends Exception> String once(String name, Duration keep, Work<String, E> work) throws E {
        try {
            return transaction(name, () -> {
                call("SELECT holdfast_once(?, '', ?)", name, keep.toMillis());
                String result = work.run();
                call("SELECT holdfast_complete(?, ?)", name, result.getBytes(UTF_8));
                return result;
            });
        } catch (Done done) {
            String query = "SELECT convert_from(result, 'UTF8') FROM holdfast_done WHERE name = ?";
            return commitOrRollBack(() -> sql.sql(query).param(name).query(String.class).single());
        }
    }

    /** Unlike @Transactional, this also rolls back after a checked exception. */
    private <T, E extends Exception> T commitOrRollBack(Work<T, E> work) throws E {
        TransactionStatus transaction = transactions.getTransaction(TransactionDefinition.withDefaults());
        T result;
        try {
            result = work.run();
        } catch (Throwable error) {
            transactions.rollback(transaction);
            throw error;
        }
        transactions.commit(transaction);
        return result;
    }

    private void call(String statement, Object... arguments) {
        try {
            sql.sql(statement).params(arguments).query().listOfRows();
        } catch (UncategorizedSQLException error) {
            throw switch (String.valueOf(error.getSQLException().getSQLState())) {
                case "LK001", "LK002" -> new Stale(error); // after LK002 too, the next grant has a higher fence
                case "LK006" -> new Done();
                default -> error;
            };
        }
    }
}
