// SPDX-License-Identifier: MIT
package holdfast.internal.transactions;

import holdfast.HoldfastException;
import holdfast.internal.base.Work;
import holdfast.internal.counts.Figure;
import holdfast.internal.counts.Tally;
import holdfast.internal.guards.OnceIn;
import holdfast.internal.jdbc.Framework;
import holdfast.internal.locks.StoreClient;
import holdfast.internal.values.Cancellation;
import holdfast.internal.values.Encoding;
import java.util.concurrent.Callable;
import java.util.concurrent.ThreadLocalRandom;
import java.util.function.Supplier;
import javax.sql.DataSource;

/** The inside of {@code Transactions}: it repeats the attempts of a call. The store is null if no call needs one. */
public record Calls(StoreClient store, DataSource dataSource) {
    /** The thread of the running call, or null. A subtask inherits the value, but not the transaction. */
    private static final ScopedValue<Thread> CALLER = ScopedValue.newInstance();

    private static final long PAUSE_STEP = 20;
    private static final long PAUSE_MAX = 1000;

    /** The supplier gives the function that begins the call's transactions. It may refuse the call instead. */
    public <T, E extends Exception> T run(
            Supplier<Attempt.Begin> start, Terms terms, Encoding<T> codec, Work.With<OwnedTransaction, T, E> work)
            throws E {
        Attempt.Begin begin = checkAndStart(start, terms);
        return ScopedValue.where(CALLER, Thread.currentThread()).call(() -> retry(terms, codec, begin, work));
    }

    private Attempt.Begin checkAndStart(Supplier<Attempt.Begin> start, Terms terms) {
        try {
            if (store == null && terms.needsStore()) {
                throw HoldfastException.of("HF_EINVALID", "names and the option every need a store in the constructor");
            }
            requireNoTransaction("a transaction of Holdfast");
            if (terms.mark != null) Framework.CURRENT.beforeOnce(terms.mark.key());
            return start.get();
        } catch (RuntimeException e) {
            tally().count(Figure.TX_FAILED);
            throw e;
        }
    }

    private <T, E extends Exception> T retry(
            Terms terms, Encoding<T> codec, Attempt.Begin begin, Work.With<OwnedTransaction, T, E> work) throws E {
        for (int retries = 0; ; retries++) {
            terms.mayRetry = retries < terms.retries();
            Attempt<T> attempt = new Attempt<>(store, dataSource, tally(), terms, codec);
            try {
                return attempt.run(begin, work);
            } catch (HoldfastException e) {
                if (!attempt.allowsRetry(e)) throw e;
            }
            pause(retries, terms.databaseWait());
            tally().count(Figure.TX_RETRIED);
        }
    }

    /** A random pause keeps two callers that have conflicted from meeting again. */
    private void pause(int retries, long limit) {
        long longest = Math.min(PAUSE_STEP * (retries + 1L), PAUSE_MAX);
        try {
            Thread.sleep(Math.min(ThreadLocalRandom.current().nextLong(longest) + 1, limit));
        } catch (InterruptedException e) {
            tally().count(Figure.TX_FAILED);
            throw Cancellation.of("the pause before a retry", e);
        }
    }

    /** Runs work that may make calls, because the transaction of the thread's own call is suspended. */
    public static Object whileSuspended(Callable<?> work) throws Exception {
        return ScopedValue.where(CALLER, null).call(work::call);
    }

    public static void requireNoTransaction(String what) {
        if ((CALLER.isBound() && CALLER.get() == Thread.currentThread()) || OnceIn.isRunning()) {
            throw HoldfastException.of(
                    "HF_ETRANSACTION",
                    what + " cannot run inside the work of another transaction; "
                            + "give all names to the outer call, or make this call after it");
        }
        Framework.CURRENT.requireNoTransaction(what);
    }

    private Tally tally() {
        return store == null ? Tally.PROCESS : store.tally;
    }
}
