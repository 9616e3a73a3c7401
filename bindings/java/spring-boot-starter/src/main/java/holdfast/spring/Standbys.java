// SPDX-License-Identifier: MIT
package holdfast.spring;

import holdfast.Option;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CancellationException;
import org.apache.commons.logging.Log;
import org.apache.commons.logging.LogFactory;
import org.springframework.beans.factory.DisposableBean;
import org.springframework.context.SmartLifecycle;

/**
 * The threads that wait to take over a scheduled job, at most one for each job. They end as a scheduler's threads do.
 * When the application stops, those that still wait give up, and those that work get the time of a shutdown phase. Any
 * that are left after that are interrupted.
 */
final class Standbys implements SmartLifecycle, DisposableBean {
    private static final Log LOG = LogFactory.getLog(Standbys.class);
    /** The phase of Spring's executors and schedulers. */
    private static final int PHASE = Integer.MAX_VALUE / 2;

    private final Map<Object, Standby> byJob = new HashMap<>();
    private final List<Runnable> afterWork = new ArrayList<>();
    private boolean isStopped;

    /** A call of a job that waits for its lock. */
    interface Task {
        void run() throws Throwable;
    }

    /** A call of the scheduler that could not run at once. The option keeps it in its period. */
    record Postponed(Option called, Task task) {}

    /**
     * Makes the call on a standby, unless the application is stopping. If the job has a standby already, the call
     * follows when that has ended, because it may belong to a later period. Only the latest such call is kept.
     */
    synchronized void postpone(Object job, String name, Postponed call) {
        if (isStopped) return;
        if (byJob.containsKey(job)) {
            byJob.get(job).next = call;
            return;
        }
        Standby standby = new Standby(job, name, call);
        standby.thread.start();
        byJob.put(job, standby);
    }

    /** Returns the job's standby if this is its thread, or else null. */
    synchronized Standby onThisThread(Object job) {
        Standby standby = byJob.get(job);
        return standby != null && standby.thread == Thread.currentThread() ? standby : null;
    }

    @Override
    public synchronized void start() {
        isStopped = false;
    }

    @Override
    public void stop() {
        stop(() -> {});
    }

    @Override
    public synchronized void stop(Runnable callback) {
        isStopped = true;
        byJob.values().stream().filter(standby -> !standby.isWorking).forEach(standby -> standby.thread.interrupt());
        afterWork.add(callback);
        reportIfIdle();
    }

    @Override
    public synchronized boolean isRunning() {
        return !isStopped;
    }

    @Override
    public int getPhase() {
        return PHASE;
    }

    @Override
    public synchronized void destroy() {
        isStopped = true;
        byJob.values().forEach(standby -> standby.thread.interrupt());
    }

    private void reportIfIdle() {
        if (byJob.values().stream().anyMatch(standby -> standby.isWorking)) return;
        afterWork.forEach(Runnable::run);
        afterWork.clear();
    }

    /** One thread. The monitor of the enclosing object guards its state. */
    final class Standby {
        private final Object job;
        private final String name;
        private final Thread thread;
        private final Option called;
        private boolean isWorking;
        private Postponed next;

        private Standby(Object job, String name, Postponed call) {
            this.job = job;
            this.name = name;
            called = call.called();
            thread = new Thread(() -> run(call.task()), "holdfast-standby");
            thread.setDaemon(true);
        }

        Option called() {
            return called;
        }

        /** Runs between the grant and the method. It refuses a grant that has overtaken the stop's interrupt. */
        void beginWork() {
            synchronized (Standbys.this) {
                if (isStopped) throw new CancellationException("the application is stopping");
                isWorking = true;
            }
            LOG.info(name + " takes over, because no other machine has completed the job");
        }

        private void run(Task task) {
            try {
                task.run();
            } catch (Throwable e) {
                if (isWorking || isRunning()) LOG.error("The standby of " + name + " has failed", e);
            } finally {
                end();
            }
        }

        private void end() {
            synchronized (Standbys.this) {
                byJob.remove(job);
                if (next != null) postpone(job, name, next);
                reportIfIdle();
            }
        }
    }
}
