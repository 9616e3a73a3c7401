// SPDX-License-Identifier: MIT
import static java.nio.file.StandardOpenOption.APPEND;
import static java.nio.file.StandardOpenOption.CREATE;

import holdfast.Grant;
import holdfast.HoldfastException;
import holdfast.Option;
import holdfast.Store;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.concurrent.Callable;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;

/** A service that leads, waits for a lock and runs jobs, and that leaves nothing behind when it gets SIGTERM. */
final class Service {
    private static final int CALLERS = 3;

    private final Store store;
    private final String prefix;
    private final Path log;
    private final ExecutorService leader = Executors.newSingleThreadExecutor();
    private final ExecutorService workers = Executors.newCachedThreadPool();
    private final CountDownLatch started = new CountDownLatch(1 + CALLERS);

    Service(String url, String prefix, Path log) {
        this.store = Store.open(url);
        this.prefix = prefix;
        this.log = log;
    }

    void start() throws InterruptedException {
        Runtime.getRuntime().addShutdownHook(new Thread(this::shutDown));
        run(leader, this::lead);
        for (int i = 0; i < CALLERS; i++) run(workers, this::useBusyName);
        run(workers, this::runJobs);
        started.await();
        System.out.println("ready");
    }

    /** The leader never ends by itself, so it is interrupted. A short job is left to finish and write its mark. */
    private void shutDown() {
        leader.shutdownNow();
        if (!store.close(Duration.ofSeconds(20))) System.err.println("some locks stay until their leases end");
    }

    private Void lead() throws InterruptedException {
        while (true) {
            try (Grant grant = store.lock(prefix + "-leader")) {
                started.countDown();
                while (true) {
                    grant.requireHeld();
                    Thread.sleep(100); // a step of the leader's work
                }
            } catch (HoldfastException.Lost e) {
                System.err.println("no longer the leader");
            }
        }
    }

    private Void useBusyName() throws InterruptedException {
        started.countDown();
        store.lock(prefix + "-busy").close();
        return null;
    }

    private Void runJobs() throws Exception {
        for (int next = 1; ; next++) {
            int number = next;
            store.once(prefix + "-job-" + number, grant -> work(number), Option.keep(Duration.ofDays(7)));
        }
    }

    private String work(int number) throws IOException, InterruptedException {
        Files.writeString(log, "begin " + number + "\n", CREATE, APPEND);
        for (int step = 0; step < 10; step++) Thread.sleep(3);
        Files.writeString(log, "end " + number + "\n", CREATE, APPEND);
        return null;
    }

    /** Runs a task, and reports any end other than by the shutdown. */
    private static void run(ExecutorService threads, Callable<Void> task) {
        threads.execute(() -> {
            try {
                task.call();
            } catch (InterruptedException e) {
                Thread.currentThread().interrupt();
            } catch (Exception e) {
                boolean isClosed = e instanceof HoldfastException known && known.code().equals("HF_ECLOSED");
                if (!isClosed) e.printStackTrace();
            }
        });
    }
}
