// SPDX-License-Identifier: MIT
package holdfast.internal.base;

import java.util.Queue;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.Executor;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.locks.LockSupport;
import java.util.function.Consumer;

/** Runs steps in order, on a thread of its own. Unlike the JDK's executors, it has no lock. */
public final class Inbox implements Executor {
    private final String name;
    private final Consumer<Throwable> onFailure;

    /** A step stays here until it has ended. */
    private final Queue<Runnable> steps = new ConcurrentLinkedQueue<>();

    private final AtomicBoolean hasThread = new AtomicBoolean();
    private volatile Thread thread;
    private volatile boolean isRetired;

    public Inbox(String name, Consumer<Throwable> onFailure) {
        this.name = name;
        this.onFailure = onFailure;
    }

    @Override
    public void execute(Runnable step) {
        steps.add(step);
        if (hasThread.compareAndSet(false, true)) start();
        else LockSupport.unpark(thread);
    }

    /** Runs the step on the calling thread, unless it would overtake an earlier one. */
    public void executeHereIfIdle(Runnable step) {
        if (!steps.isEmpty()) {
            execute(step);
            return;
        }
        try {
            step.run();
        } catch (StackOverflowError e) {
            throw e; // the caller's own fault, for which no other thread shall lose its locks
        } catch (RuntimeException | Error e) {
            onFailure.accept(e);
        }
    }

    /** Lets the thread end whenever it is idle. A later step starts another. */
    public void retire() {
        isRetired = true;
        LockSupport.unpark(thread);
    }

    private void start() {
        try {
            Daemons.start(name, this::serve);
        } catch (OutOfMemoryError e) {
            hasThread.set(false);
            throw e;
        }
    }

    private void serve() {
        thread = Thread.currentThread();
        try {
            while (!isRetired || !steps.isEmpty()) runNext();
        } finally {
            hasThread.set(false);
            if (!steps.isEmpty() && hasThread.compareAndSet(false, true)) start();
        }
    }

    private void runNext() {
        Thread.interrupted(); // the flag would make park() return at once
        Runnable step = steps.peek();
        try {
            if (step != null) step.run();
            else LockSupport.park(this);
        } catch (RuntimeException | Error e) {
            onFailure.accept(e);
        } finally {
            if (step != null) steps.remove();
        }
    }
}
