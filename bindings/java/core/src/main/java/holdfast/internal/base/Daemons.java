// SPDX-License-Identifier: MIT
package holdfast.internal.base;

import java.util.concurrent.ScheduledThreadPoolExecutor;
import java.util.concurrent.TimeUnit;

/** The client's own threads, which never keep a JVM from exiting. */
public final class Daemons {
    private static final long IDLE_SECONDS = 10;

    /** A logger that fails has no other place to be reported. */
    private static final Inbox REPORTS = new Inbox("holdfast-report", failure -> {});

    private static final ScheduledThreadPoolExecutor TIMER = executor("holdfast-later");

    static {
        REPORTS.retire(); // so it has a thread only while it has work
    }

    private Daemons() {}

    /** Runs a step that calls a logger or a meter of the application, for a thread that must not wait for those. */
    public static void report(Runnable step) {
        REPORTS.execute(step);
    }

    /** Runs a step that does not block, after this many milliseconds. */
    public static void after(long millis, Runnable step) {
        TIMER.schedule(step, millis, TimeUnit.MILLISECONDS);
    }

    public static Thread start(String name, Runnable task) {
        Thread thread = thread(name, task);
        thread.start();
        return thread;
    }

    /** Returns an executor that needs no shutdown, because its one thread ends when it is idle. */
    public static ScheduledThreadPoolExecutor executor(String name) {
        var executor = new ScheduledThreadPoolExecutor(1, task -> thread(name, task));
        executor.setKeepAliveTime(IDLE_SECONDS, TimeUnit.SECONDS);
        executor.allowCoreThreadTimeOut(true);
        executor.setRemoveOnCancelPolicy(true);
        return executor;
    }

    private static Thread thread(String name, Runnable task) {
        Thread thread = new Thread(task, name);
        thread.setDaemon(true);
        return thread;
    }
}
