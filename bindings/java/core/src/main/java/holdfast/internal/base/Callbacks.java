// SPDX-License-Identifier: MIT
package holdfast.internal.base;

import java.util.concurrent.Executor;

/**
 * Runs each step of an asynchronous call on a virtual thread of its own, where the application's stages may block.
 * {@link #execute} takes no lock, so the threads that read and ping may call it.
 */
public final class Callbacks implements Executor {
    private final Inbox handOver = new Inbox("holdfast-hand-over", Callbacks::reportUncaught);
    private final ClassLoader loader = Thread.currentThread().getContextClassLoader();

    @Override
    public void execute(Runnable step) {
        handOver.execute(() -> start(step));
    }

    /** The thread inherits nothing, or it would act for the tenant or the user of an unrelated call. */
    private void start(Runnable step) {
        Thread thread = Thread.ofVirtual()
                .name("holdfast-callback")
                .inheritInheritableThreadLocals(false)
                .unstarted(step);
        thread.setContextClassLoader(loader);
        thread.start();
    }

    /** Keeps no idle thread from now on. Later steps still run. */
    public void retire() {
        handOver.retire();
    }

    private static void reportUncaught(Throwable failure) {
        Thread thread = Thread.currentThread();
        thread.getUncaughtExceptionHandler().uncaughtException(thread, failure);
    }
}
