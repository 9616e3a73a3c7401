// SPDX-License-Identifier: MIT
package shop;

import static java.nio.charset.StandardCharsets.UTF_8;

import jakarta.persistence.EntityManager;
import java.time.Duration;
import java.util.HexFormat;
import java.util.UUID;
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
    private static final Duration KEY_WAIT = Duration.ofSeconds(30);
    private static final HexFormat HEX = HexFormat.of();
    private static final String TAG = "\u001eholdfast:";
    private static final String BYTES_TAG = TAG + "bytes\n";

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
        String key = HEX.formatHex(name.getBytes(UTF_8));
        return transaction(name, () -> {
            String nonce = UUID.randomUUID().toString().replace("-", "");
            String state = sql.sql("SELECT holdfast_open(?, '-', ?, '-', ?, ?)")
                .params(nonce, key, keep.toMillis(), KEY_WAIT.toMillis()).query(String.class).single()
                .replace("hf1:" + nonce + ":", "");
            if (state.startsWith("done:")) {
                return decode(state.substring("done:".length()));
            }
            if (!state.equals("run")) {
                throw new IllegalStateException("holdfast_open has answered \"" + state + "\" for the key " + name);
            }
            String result = work.run();
            call("SELECT holdfast_close(?, ?, ?)", nonce, key, encode(result));
            return result;
        });
    }

    /** Holdfast's form of a result: one that is empty, or that looks like a tag, has a tag before it. */
    private static String encode(String result) {
        String stored = result.isEmpty() || result.startsWith(TAG) ? BYTES_TAG + result : result;
        return HEX.formatHex(stored.getBytes(UTF_8));
    }

    private static String decode(String hex) {
        String stored = new String(HEX.parseHex(hex), UTF_8);
        return stored.startsWith(BYTES_TAG) ? stored.substring(BYTES_TAG.length()) : stored;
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
                default -> error;
            };
        }
    }
}
