// SPDX-License-Identifier: MIT
package holdfast;

import holdfast.internal.guards.LockIn;
import holdfast.internal.guards.OnceIn;
import holdfast.internal.jdbc.Framework;
import holdfast.internal.values.Encoding;
import java.sql.Connection;
import java.util.Arrays;
import java.util.Collection;
import java.util.Objects;

/**
 * Locks, and does work once, inside an open transaction on PostgreSQL, MySQL or MariaDB. Neither needs a store.
 * {@link Grant#guard} guards such a transaction for a store's lock. If no transaction is open yet,
 * {@link JdbcTransactions} is safer for work that is done once, because it also checks the commit.
 */
public final class Jdbc {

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

    /**
     * Work under a transaction lock.
     *
     * @param <T> the type of its result
     * @param <E> the checked exception that it may throw
     */
    @FunctionalInterface
    public interface LockedWork<T, E extends Exception> {
        /**
         * Does the work, on the caller's thread, without committing it.
         *
         * @return the result of the call
         * @throws E if the work has failed
         */
        T run() throws E;
    }

    private Jdbc() {}

    /**
     * Like {@link #lockIn(Connection, Collection, Option...)}, with a wait of at most 10 s.
     *
     * @param connection to a database with Holdfast's schema, in an open transaction
     * @param names the names of the locks
     */
    public static void lockIn(Connection connection, String... names) {
        lockIn(connection, Arrays.asList(names));
    }

    /**
     * Locks these names until the connection's transaction ends. The database keeps the locks, so the call needs no
     * store and no agent. A transaction may lock a name again. In a transaction of Spring, later reads through MyBatis
     * and Hibernate see the commits of all earlier holders. An interrupt does not end the wait.
     *
     * <p>A protected table of MySQL accepts this call only in a transaction of Spring or of {@link Transactions}. In
     * any other, {@linkplain #lockIn(Connection, Collection, LockedWork, Option...) give the call its work}.
     *
     * @param connection to a database with Holdfast's schema, in an open transaction
     * @param names at least one name, each of 1 to 1,024 bytes in UTF-8. Their order does not matter
     * @param options {@link Option#waitAtMost}, by default 10 s, {@link Option#refresh}, {@link Option#lockOnly} and
     *     {@link Option#takeOverThrough}
     * @throws HoldfastException.Busy if the wait ends first. The transaction can go on
     * @throws HoldfastException.Retry after a deadlock, or if the transaction's snapshot hides an earlier holder's
     *     commit, which cannot happen if it locks first. Roll back, and repeat the transaction
     * @throws HoldfastException with {@code HF_ETRANSACTION} outside a transaction, or without the schema; and
     *     with {@code HF_WOULD_DEADLOCK} if a transaction that Spring has suspended on this thread holds a name
     */
    public static void lockIn(Connection connection, Collection<String> names, Option... options) {
        lockAndRun(connection, names, null, options);
    }

    /**
     * Like {@link #lockIn(Connection, Collection, Option...)}, and then runs the work, which may write to protected
     * tables in any transaction. The locks outlast the work, until the transaction ends. If the work commits,
     * rolls back, closes the connection, or catches an error that has cost the transaction its locks, the call fails
     * with {@code HF_ETRANSACTION}. In a transaction of Spring or of {@link Transactions}, the commit fails instead.
     *
     * <p>On MySQL, the work must not release a savepoint from before the call, and its own savepoints end with it.
     *
     * @param <T> the type of the result
     * @param <E> the checked exception of the work
     * @param connection to a database with Holdfast's schema, in an open transaction
     * @param names the names of the locks
     * @param work what to do under the locks
     * @param options {@link Option#waitAtMost}, by default 10 s, {@link Option#refresh}, {@link Option#lockOnly} and
     *     {@link Option#takeOverThrough}
     * @return the result of the work
     * @throws E if the work throws it. The call rolls nothing back
     */
    public static <T, E extends Exception> T lockIn(
            Connection connection, Collection<String> names, LockedWork<T, E> work, Option... options) throws E {
        return lockAndRun(connection, names, Objects.requireNonNull(work, "work")::run, options);
    }

    private static <T, E extends Exception> T lockAndRun(
            Connection connection, Collection<String> names, holdfast.internal.base.Work<T, E> work, Option[] options)
            throws E {
        try {
            return LockIn.of(names, Option.collect(options)).around(connection, work);
        } catch (HoldfastException.Retry e) {
            Framework.CURRENT.noteRefusedLocks(connection, names);
            throw e;
        }
    }

    /**
     * For an open transaction: runs the work in it, unless an earlier run of this key has committed, and returns the
     * result of that one run. It needs no store, since a row commits with the work. A result that another language has
     * stored as JSON comes back as the text of that JSON. On MySQL, at most eight such calls can be nested, and a
     * result may take half of {@code max_allowed_packet}.
     *
     * <p>If the work fails, its statements are rolled back, and the transaction can go on. But a deadlock on MySQL ends
     * the whole transaction, and so does a commit or a rollback in the work. Then the code is {@code HF_RETRY} or
     * {@code HF_ETRANSACTION}, with the work's exception as the cause, and the caller must roll back. In a transaction
     * of Spring, the work's own exception comes instead, and the commit fails. On MariaDB, any failure of the work ends
     * the transaction in this way if that has read an Aria table, which rules savepoints out.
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
        return OnceIn.call(connection, key, Encoding.TEXT_OR_JSON, work::run, Option.collect(options));
    }
}
