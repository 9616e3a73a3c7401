// SPDX-License-Identifier: MIT
package holdfast.internal.transactions;

import holdfast.HoldfastException;
import holdfast.internal.base.Moment;
import holdfast.internal.base.Work;
import holdfast.internal.counts.Figure;
import holdfast.internal.counts.PrefixWait;
import holdfast.internal.counts.Refusals;
import holdfast.internal.counts.Tally;
import holdfast.internal.guards.LockIn;
import holdfast.internal.guards.LockedRows;
import holdfast.internal.guards.OwnedScope;
import holdfast.internal.guards.ReloadAhead;
import holdfast.internal.guards.TakeOver;
import holdfast.internal.guards.TransactionOwner;
import holdfast.internal.jdbc.Database;
import holdfast.internal.jdbc.Framework;
import holdfast.internal.jdbc.Reload;
import holdfast.internal.jdbc.SqlErrors;
import holdfast.internal.locks.StoreClient;
import holdfast.internal.values.Cancellation;
import holdfast.internal.values.Encoding;
import holdfast.internal.values.Mark;
import holdfast.internal.values.Results;
import java.sql.SQLException;
import java.util.ArrayList;
import java.util.List;
import java.util.UUID;
import java.util.function.LongSupplier;
import javax.sql.DataSource;

/** One try of a call of {@code Transactions}: lock, begin, open, work, close, commit, release. */
public final class Attempt<T> {
    /** How often a conflict before the work begins the transaction again. */
    private static final int REOPENINGS = 10;

    /** Null if the call needs no store. */
    private final StoreClient store;

    private final DataSource dataSource;
    private final Terms terms;
    private final Encoding<T> codec;
    private final Locks locks;
    /** Null for a call without transaction locks. */
    private final LockIn lockIn;

    private final Tally tally;
    private final Turn turn = new Turn();
    private Moment locked;
    private OwnedTransaction transaction;
    /** Null for a call without guards. */
    private LockedRows rows;
    /** Null if transaction locks are all that the call has, or if it has no guards. */
    private OwnedScope scope;
    /** Null until the wait for transaction locks begins. */
    private PrefixWait lockInWait;

    /** Null until the first transaction has begun. */
    private Reload reload;
    /** The result that the database has for the key, or null. */
    private byte[] storedResult;

    private boolean hasTakenOver;
    private boolean hasReachedCommit;

    /** Begins a transaction. */
    public interface Begin {
        OwnedTransaction under(Locks locks);
    }

    /** The codec is null for a call without a key. */
    Attempt(StoreClient store, DataSource dataSource, Tally tally, Terms terms, Encoding<T> codec) {
        this.store = store;
        this.dataSource = dataSource;
        this.terms = terms;
        this.codec = codec;
        locks = new Locks(terms);
        this.tally = tally;
        lockIn = terms.newLockIn(tally);
    }

    <E extends Exception> T run(Begin begin, Work.With<OwnedTransaction, T, E> work) throws E {
        try {
            T result = lockAndRun(begin, work);
            tally.count(hasReachedCommit ? Figure.TX_COMMITTED : Figure.TX_REPEATED);
            return result;
        } catch (Throwable error) {
            if (lockInWait != null) lockInWait.end(error instanceof HoldfastException.Busy);
            if (error instanceof HoldfastException.Stale) locks.grants.forEach(grant -> grant.wasRefused = true);
            countFailure(error);
            throw error;
        }
    }

    /** Tells whether the call starts over after this error of the attempt. */
    boolean allowsRetry(Throwable error) {
        boolean canMend = error instanceof HoldfastException.Stale || error instanceof HoldfastException.Retry;
        return canMend && terms.mayRetry && !isCommitted();
    }

    private void countFailure(Throwable error) {
        if (isCommitted()) {
            tally.count(Figure.TX_COMMITTED);
        } else if (hasReachedCommit && HoldfastException.isInDoubt(error)) {
            tally.count(Figure.TX_UNKNOWN);
        } else if (!Refusals.count(tally, error)) {
            if (locks.hasShownLoss()) tally.count(Figure.TX_STALE);
            else if (!allowsRetry(error)) tally.count(Figure.TX_FAILED);
        }
    }

    private <E extends Exception> T lockAndRun(Begin begin, Work.With<OwnedTransaction, T, E> work) throws E {
        try (locks;
                turn) {
            byte[] done = locks.acquire(store);
            locked = Moment.now();
            if (done == null && lockIn != null) awaitTurn();
            if (locks.needsConfirmation()) done = confirm(begin);
            if (done == null) done = open(begin);
            if (done == null) return workAndCommit(work);
            locks.complete(done);
            return codec.decode(terms.mark.key(), done);
        }
    }

    private void awaitTurn() {
        lockInWait = lockIn.beginWait();
        turn.await(dataSource, lockIn);
    }

    private boolean isCommitted() {
        return transaction != null && transaction.isCommitted();
    }

    /** Returns this database's result of a period. The store's mark may stem from a work elsewhere. */
    private byte[] confirm(Begin begin) {
        byte[] done = open(begin);
        if (done != null) return done;
        cancel();
        String key = terms.mark.key();
        throw HoldfastException.of(
                "HF_MISMATCH",
                "the store has this period of " + key + " as done, but this database "
                        + "has no mark of it; "
                        + "give each database and each plain once its own key, or after a restore of the "
                        + "database, let the period run again with 'holdfast forget " + key + "'");
    }

    /**
     * Returns the stored result if the work is done, or else null with the transaction open. Duplicates that wait for
     * a mark can conflict with each other: MySQL deadlocks them when the first caller rolls back.
     */
    private byte[] open(Begin begin) {
        for (int reopenings = 0; ; reopenings++) {
            if (locks.mayGiveWay()) beginOrGiveWay(begin);
            else transaction = begin.under(locks);
            if (reload == null) reload = Framework.CURRENT.reload(locks.refresh());
            try {
                return terms.isGuarded() ? openScope() : null;
            } catch (HoldfastException.Retry e) {
                if (!mayReopen(reopenings)) throw e;
                hasTakenOver = TakeOver.isReportedIn(e);
            }
        }
    }

    private void beginOrGiveWay(Begin begin) {
        transaction = null;
        try {
            if (locks.whileConnecting(store, dataSource, () -> connect(begin))) locked = Moment.now();
        } catch (RuntimeException | Error e) {
            if (transaction != null) transaction.cancel();
            throw e;
        }
    }

    private void connect(Begin begin) {
        transaction = begin.under(locks);
        Database.productOf(transaction.connection()); // a lazy proxy asks its pool only now
        if (terms.isGuarded()) rows = transaction.rows(dataSource); // the thread now counts as a joiner itself
    }

    /** Above READ COMMITTED, PostgreSQL refuses the waiter for a transaction lock after each holder's commit. */
    private boolean mayReopen(int reopenings) {
        if (reopenings == 0) return true;
        return lockIn == null ? reopenings < REOPENINGS && terms.databaseWait() > 0 : lockIn.left() > 0;
    }

    private byte[] openScope() {
        boolean mustRun = false;
        try {
            List<String> stamps = locks.stampsFor(transaction.connection());
            rows = transaction.rows(dataSource);
            List<String> writes = new ArrayList<>(ReloadAhead.digestsOf(stamps));
            if (lockIn != null) writes.addAll(lockIn.digests);
            Reload ahead = locks.needsConfirmation() ? Reload.NONE : reload;
            LongSupplier left = lockIn == null ? terms::databaseWait : lockIn::left;
            List<String> shared = lockIn == null ? List.of() : lockIn.shared;
            mustRun = new ReloadAhead(transaction.connection(), ahead, shared)
                    .around(writes, left, () -> lockAndGuard(stamps));
            return storedResult;
        } finally {
            if (!mustRun) cancel();
        }
    }

    /** Returns whether the work must run. */
    private boolean lockAndGuard(List<String> stamps) {
        boolean needsScope = lockIn == null || locks.mark() != null || !stamps.isEmpty();
        boolean locksFirst = lockIn != null && !locks.needsConfirmation();
        rows.owner = needsScope ? TransactionOwner.SCOPE : TransactionOwner.HOLDFAST;
        if (locksFirst) lockIn.takeFirst(rows);
        if (lockInWait != null) lockInWait.end(true);
        scope = needsScope ? new OwnedScope(dataSource, rows, markBeside(stamps)) : null;
        storedResult = needsScope ? guard(stamps, locksFirst) : null;
        rows.add(stamps);
        if (storedResult == null && needsScope && locksFirst) rows.permission.addLocked(lockIn.digests);
        return storedResult == null;
    }

    private byte[] guard(List<String> stamps, boolean followsLock) {
        List<String> names = terms.namesToTake();
        if (names.isEmpty() && terms.mark != null) names.add(terms.mark.key());
        long wait = Math.max(terms.databaseWait(), hasTakenOver ? TakeOver.PATIENCE : 0);
        return new TakeOver(tally, names).watchAndGet(rows.database, () -> scope.open(stamps, wait, followsLock));
    }

    /** A scope needs a stamp or a key. If suspended transactions have all the guards, it gets a key that expires. */
    private Mark markBeside(List<String> stamps) {
        if (locks.mark() != null || !stamps.isEmpty()) return locks.mark();
        return new Mark(UUID.randomUUID().toString(), "", 1);
    }

    private void cancel() {
        if (rows != null) rows.permission.revoke(null);
        transaction.cancel();
    }

    private <E extends Exception> T workAndCommit(Work.With<OwnedTransaction, T, E> work) throws E {
        if (rows != null) rows.atEnd(turn::close); // listeners after the commit must not delay the next call
        Moment began = Moment.now();
        try {
            transaction.prepare(reload);
            T result = work.run(transaction);
            if (terms.mark != null) Cancellation.requireNone(terms.mark.key());
            if (locks.hasShownLoss()) {
                throw LossRule.refusal("the work", terms.timeLimit(), locked.elapsed(), began.elapsed());
            }
            Encoding.Encoded<T> encoded = encode(result);
            hasReachedCommit = true;
            transaction.commit(scope, encoded.stored());
            locks.complete(encoded.stored());
            return encoded.result();
        } catch (Throwable error) {
            terms.postponeLimit(began.elapsed());
            if (rows != null) rows.permission.revoke(error);
            transaction.rollBack(error);
            if (isCommitted()) throw error;
            if (error instanceof Exception) locks.requireNoPendingRetry();
            reportConflict(error);
            if (terms.isGuarded() && mayBeTakenOver()) TakeOver.noteEnded(error);
            throw error;
        }
    }

    private boolean mayBeTakenOver() {
        return lockIn == null ? scope.mayBeTakenOver() : locked.elapsed() >= TakeOver.SHORTEST_SILENCE;
    }

    private Encoding.Encoded<T> encode(T result) {
        if (codec == null) return new Encoding.Encoded<>(null, result);
        Encoding.Encoded<T> encoded = codec.encode(terms.mark.key(), result);
        if (terms.isPeriodic() && encoded.stored().length > Results.STORE_MAX) {
            throw HoldfastException.of(
                    "HF_EINVALID",
                    "the result of " + terms.mark.key()
                            + " is larger than the 64 KiB that a store keeps for a period; return a smaller one");
        }
        return encoded;
    }

    private static void reportConflict(Throwable error) {
        SQLException conflict = SqlErrors.conflictOf(error);
        if (conflict == null || error instanceof HoldfastException) return;
        String advice = "; the transaction was rolled back, so repeat the call or give it the option retries";
        throw HoldfastException.of("HF_RETRY", SqlErrors.firstLine(conflict) + advice, error);
    }
}
