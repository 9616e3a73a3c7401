// SPDX-License-Identifier: MIT
package holdfast;

import java.util.List;
import java.util.concurrent.Callable;
import java.util.function.BooleanSupplier;
import java.util.stream.Stream;
import javax.sql.DataSource;

/**
 * Transaction locks in the transactions of Spring.
 *
 * <p>This class is public only for the Spring Boot starter, which is in another package. It is no part of the stable
 * API, and may change in any release. An application uses the starter, or {@link SpringGuards#lockIn}.
 */
public final class SpringLockIn {
    private SpringLockIn() {}

    /**
     * Lets a call of {@link SpringTransactions} take transaction locks as the first step of its transaction.
     *
     * @param names the names of the locks
     * @return an option with which the call needs neither a store's lock nor a key
     */
    public static Option first(List<String> names) {
        return new Option(Option.LOCK_IN, names.toArray(String[]::new));
    }

    /**
     * Adapts the options of a call that finds a transaction open, and so cannot repeat it.
     *
     * @param options any options
     * @return all but {@link Option#retries}
     */
    public static Option[] withoutRetries(Option... options) {
        return Stream.of(options)
                .filter(each -> !Option.collect(each).containsKey("retries"))
                .toArray(Option[]::new);
    }

    /**
     * Like {@link SpringGuards#onceIn}, for a result of any type.
     *
     * @param <T> the type of the result
     * @param source the data source of the open transaction
     * @param key the key of the work
     * @param codec how the result is stored
     * @param work what to do
     * @param options those of {@link Jdbc#onceIn}
     * @return the result of the one run
     * @throws Exception if the work throws it
     */
    public static <T> T onceIn(DataSource source, String key, Codec<T> codec, Callable<T> work, Option... options)
            throws Exception {
        return new SpringGuards(source).onceIn(key, codec, work::call, options);
    }

    /** Takes locks in the thread's transaction. The step returns whether any of them is new to it. */
    static void takeInSpring(BooleanSupplier step, Refresh refresh) {
        if (!SpringThread.canWrite()) {
            String text = "a transaction lock is a write, but this transaction is read-only; remove its readOnly";
            throw HoldfastException.of("HF_ETRANSACTION", text);
        }
        Sessions.requireKnown();
        try {
            SpringThread.keepingRoutes(() -> {
                if (step.getAsBoolean()) Sessions.refresh(refresh);
                else Sessions.clearQueryCaches();
            });
        } catch (HoldfastException.Retry e) {
            throw JoinedLocks.current().refuse(e);
        }
    }
}
