// SPDX-License-Identifier: MIT
package holdfast;

import java.sql.Connection;
import java.sql.SQLException;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;

/**
 * Does work once inside a transaction on PostgreSQL, MySQL or MariaDB that the application commits itself.
 * {@link Grant#guard} guards such a transaction. If no transaction is open yet, {@link JdbcTransactions} is safer,
 * because it also checks the commit.
 */
public final class Jdbc {
    static final String READ_COMMITTED = "; lock before the transaction begins, or run it at READ COMMITTED, as with "
            + "spring.datasource.hikari.transaction-isolation=TRANSACTION_READ_COMMITTED";

    private static final Map<Connection, Thread> USERS = new ConcurrentHashMap<>();

    /**
     * Work that is done once, in the caller's transaction.
     *
     * @param <E> the checked exception that it may throw
     */
    @FunctionalInterface
    public interface Work<E extends Exception> {
        /**
         * Does the work, on the caller's thread, without committing it.
         *
         * @return the result for later callers, or null
         * @throws E if the work has failed, so that the next caller runs it again
         */
        String run() throws E;
    }

    private Jdbc() {}

    static void guard(Connection connection, List<String> stamps) {
        try {
            guardEach(Database.single(connection), stamps);
        } catch (HoldfastException.Retry e) {
            if (!(e.getCause() instanceof SQLException cause) || !isOldSnapshot(cause)) throw e;
            String problem = ". The transaction's snapshot hides an earlier holder's commit";
            throw HoldfastException.of("HF_RETRY", e.getMessage() + problem + READ_COMMITTED, cause);
        }
    }

    /** These are the guard's own refusal, MariaDB's and PostgreSQL's. A deadlock has other numbers. */
    private static boolean isOldSnapshot(SQLException error) {
        return SqlErrors.numberOf(error).matches("31008|1020|40001");
    }

    /** Without a savepoint, PostgreSQL would answer a commit after a refusal with a silent rollback. */
    private static void guardEach(Database database, List<String> stamps) {
        for (String stamp : stamps.stream().sorted().toList()) {
            if (database.isMysql) {
                guardOnMysql(database, stamp);
            } else if (Shards.wraps(database.connection)) {
                Shards.guardOnPostgresql(database, stamp);
            } else if (Savepoint.needsJdbc(database)) {
                guardUnderSavepoint(database, stamp);
            } else {
                guardInOneTrip(database, stamp);
            }
        }
    }

    /** Only the newer routine lets a later holder end this transaction. A stamp needs no escaping. */
    private static void guardOnMysql(Database database, String stamp) {
        String arguments = "'" + stamp + "', " + Database.WAIT;
        Routine join = new Routine("holdfast_join_v2", null, database.connection);
        try {
            join.callOr(
                    () -> database.send("CALL holdfast_join_v2(" + arguments + ", false)"),
                    () -> database.send("CALL holdfast_join(" + arguments + ")"));
        } catch (HoldfastException.Busy e) {
            if (TakeOver.isAskedFor(e) && Libraries.HAS_SPRING && SpringThread.commits(database.connection)) {
                SpringThread.afterEnd(() -> TakeOver.endSilent(database, stamp));
            }
            throw e;
        }
    }

    private static void guardUnderSavepoint(Database database, String stamp) {
        Savepoint savepoint = new Savepoint(database);
        try {
            database.execute("SELECT holdfast_join(?, ?)", stamp, Database.WAIT);
            savepoint.release();
        } catch (HoldfastException e) {
            savepoint.undo(e);
            throw e;
        }
    }

    private static void guardInOneTrip(Database database, String stamp) {
        try {
            database.execute(
                    "SAVEPOINT holdfast_guard; SELECT holdfast_join(?, ?); RELEASE holdfast_guard",
                    stamp,
                    Database.WAIT);
        } catch (HoldfastException refusal) {
            try {
                database.send("ROLLBACK TO SAVEPOINT holdfast_guard; RELEASE holdfast_guard");
            } catch (HoldfastException e) {
                refusal.addSuppressed(e); // the transaction has ended already
            }
            throw refusal;
        }
    }

    /**
     * For an open transaction: runs the work in it, unless an earlier run of this key has committed, and returns the
     * result of that one run. It needs no store, since a row commits with the work. A result that another language has
     * stored as JSON comes back as the text of that JSON.
     *
     * <p>If the work fails, its statements are rolled back, and the transaction can go on. But a deadlock on MySQL ends
     * the whole transaction, and so does a commit or a rollback in the work. Then the code is {@code HF_RETRY} or
     * {@code HF_ETRANSACTION}, with the work's exception as the cause, and the caller must roll back. In a transaction
     * of Spring, the work's own exception comes instead, and the commit fails.
     *
     * @param <E> the checked exception of the work
     * @param connection to a database with Holdfast's schema, in an open transaction
     * @param key 1 to 2,048 bytes in UTF-8
     * @param work what to do
     * @param options {@link Option#keep}, {@link Option#request} and {@link Option#waitAtMost}, by default 10 s
     * @return the result of the one run that has committed, or that commits with this transaction
     * @throws E if the work throws it
     * @throws HoldfastException with {@code HF_BUSY} if a duplicate is still running after the wait, with
     *     {@code HF_MISMATCH} if the key was done for another payload, and with {@code HF_CANCELLED} if the work has
     *     returned on an interrupted thread. Such work may have stopped early, so it counts as failed
     */
    public static <E extends Exception> String onceIn(
            Connection connection, String key, Work<E> work, Option... options) throws E {
        Map<String, Object> terms = Option.collect(options);
        if (!Set.of("request", "keep", "wait").containsAll(terms.keySet())) {
            throw HoldfastException.of("HF_EINVALID", "onceIn has only the options request, keep and waitAtMost");
        }
        OnceIn once = new OnceIn(
                Database.single(connection), Mark.of(key, terms), (Long) terms.getOrDefault("wait", Database.WAIT));
        Thread user = USERS.putIfAbsent(connection, Thread.currentThread());
        if (user != null && user != Thread.currentThread()) {
            throw HoldfastException.of("HF_ETRANSACTION", "another thread is in onceIn on this connection");
        }
        try {
            return once.run(work);
        } finally {
            if (user == null) USERS.remove(connection);
        }
    }

    static boolean isInOnceIn() {
        return USERS.containsValue(Thread.currentThread());
    }
}
