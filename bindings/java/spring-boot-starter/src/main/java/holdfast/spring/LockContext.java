// SPDX-License-Identifier: MIT
package holdfast.spring;

import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.function.Consumer;
import java.util.function.Supplier;

/** What a method with {@link Locked} or {@link Once} can learn about its own call. It is valid until that returns. */
public final class LockContext {
    private static final ScopedValue<LockContext> CURRENT = ScopedValue.newInstance();

    private final Thread thread = Thread.currentThread();
    private final LockContext outer = innermost();
    private final List<String> names;
    private final Object manager;
    private final String period;
    private final Supplier<CompletableFuture<Void>> lost;
    private Runnable afterBegin = () -> {};
    private volatile boolean hasShownLoss;
    private boolean hasCommitted;
    private boolean hasRequestedRollback;

    /** The manager is that of the guarded transaction, or null if there is none. */
    LockContext(List<String> names, Object manager, String period, Supplier<CompletableFuture<Void>> lost) {
        this.names = names;
        this.manager = manager;
        this.period = period;
        this.lost = lost;
    }

    /**
     * Returns the context of the innermost annotated method that runs on this thread. A method can also call this just
     * to assert that it has come through Spring's proxy.
     *
     * @return the context, never null
     * @throws IllegalStateException if no annotation is in effect, as after a call from the same bean
     */
    public static LockContext current() {
        LockContext context = innermost();
        if (context != null) return context;
        throw new IllegalStateException("no @Locked or @Once is in effect on this thread; call the annotated method "
                + "from another bean, since a call from its own bean does not pass Spring's proxy");
    }

    /**
     * Returns the period for which a job runs. After a take-over, that may be an earlier one than the clock shows.
     *
     * @return a label such as {@code 2026-03-29}, or null without {@link Once#every}
     */
    public String period() {
        return period;
    }

    /**
     * Returns a future for the loss of a lock. A long method should check the future between its steps, and throw an
     * exception once the future has completed. Under {@code @Transactional}, a method that returns instead is rolled
     * back too, and the call fails with {@link holdfast.HoldfastException.Retry}.
     *
     * @return a future that completes, on a thread of its own, when a lock of this call is lost
     */
    public CompletableFuture<Void> lost() {
        return lost.get().thenRun(() -> hasShownLoss = true);
    }

    /** Tells whether the method may have stopped at a loss. It must not commit then, whatever its rollback rules. */
    boolean hasShownLoss() {
        return hasShownLoss;
    }

    /** Tells whether running methods hold all these names. With a manager, they must have guarded them under it. */
    static boolean holds(List<String> names, Object manager) {
        List<String> missing = new ArrayList<>(names);
        for (LockContext context = innermost(); context != null; context = context.outer) {
            if (manager == null || manager == context.manager) missing.removeAll(context.names);
        }
        return missing.isEmpty();
    }

    /** Sets what happens when a transaction has begun inside the method. */
    void onBegin(Runnable action) {
        afterBegin = action;
    }

    static void afterBegin() {
        forEachRunning(context -> context.afterBegin.run());
    }

    static void noteCommit() {
        forEachRunning(context -> context.hasCommitted = true);
    }

    static void noteRequestedRollback() {
        forEachRunning(context -> context.hasRequestedRollback = true);
    }

    /** Tells whether a writable transaction has committed inside the method. */
    boolean hasCommitted() {
        return hasCommitted;
    }

    /** Tells whether setRollbackOnly() has ended a writable transaction inside the method. */
    boolean hasRequestedRollback() {
        return hasRequestedRollback;
    }

    private static void forEachRunning(Consumer<LockContext> action) {
        for (LockContext context = innermost(); context != null; context = context.outer) action.accept(context);
    }

    /** A subtask inherits the value, but holds none of the locks. */
    private static LockContext innermost() {
        return CURRENT.isBound() && CURRENT.get().thread == Thread.currentThread() ? CURRENT.get() : null;
    }

    <E extends Throwable> Object around(ScopedValue.CallableOp<Object, E> method) throws E {
        return ScopedValue.where(CURRENT, this).call(method);
    }
}
