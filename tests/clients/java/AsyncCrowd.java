// SPDX-License-Identifier: MIT

import static java.util.concurrent.TimeUnit.MILLISECONDS;
import static java.util.concurrent.TimeUnit.SECONDS;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import holdfast.Grant;
import holdfast.HoldfastException;
import holdfast.Option;
import holdfast.Store;
import java.io.IOException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.net.URI;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ThreadLocalRandom;
import java.util.concurrent.atomic.AtomicIntegerArray;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.springframework.jdbc.core.JdbcTemplate;
import org.springframework.jdbc.datasource.SingleConnectionDataSource;

/**
 * Two stores with many asynchronous callers, most of whom give up, while connections are cut and agents are killed. The
 * deposits have no guard and no transaction, so only the locks protect the rows. The properties are "store" and "url".
 */
@Timeout(300)
class AsyncCrowd {
    static final int ACCOUNTS = 4;
    static final int CALLERS = 200;
    static final Option WAIT = Option.waitAtMost(Duration.ofSeconds(60));
    static final Set<String> EXPECTED = Set.of(
            "done", "CancellationException", "TimeoutException", "HF_BUSY", "HF_LOST", "HF_EAGENT", "HF_EUNREACHABLE");

    final String table = "crowd" + UUID.randomUUID().toString().replace("-", "");
    final JdbcTemplate jdbc =
            new JdbcTemplate(new SingleConnectionDataSource(Worker.jdbcUrl(System.getProperty("url")), true));
    final AtomicIntegerArray deposits = new AtomicIntegerArray(ACCOUNTS);
    final Map<String, Integer> outcomes = new ConcurrentHashMap<>();
    final Set<Socket> sockets = ConcurrentHashMap.newKeySet();
    volatile boolean isOver;

    @Test
    void noUpdateIsLostAndNoLockIsLeft() throws Exception {
        jdbc.execute("CREATE TABLE " + table + " AS SELECT generate_series(1, " + ACCOUNTS + ") - 1 id, 0 balance");
        Option watchdog = Option.watchdog(Duration.ofSeconds(5));
        try (ServerSocket proxy = new ServerSocket(0, 50, InetAddress.getByName("127.0.0.1"));
                Store first = Store.open(through(proxy), watchdog);
                Store second = Store.open(through(proxy), watchdog)) {
            CompletableFuture<?>[] callers = IntStream.range(0, CALLERS)
                    .mapToObj(i -> callUntilOver(i % 2 == 0 ? first : second))
                    .toArray(CompletableFuture[]::new);
            disturb();
            isOver = true;
            CompletableFuture.allOf(callers).get(120, SECONDS);
            for (Store store : List.of(first, second)) assertNothingIsLeft(store);
        }
        System.out.println("crowd: " + outcomes + ", deposits " + deposits);
        for (int id = 0; id < ACCOUNTS; id++) assertEquals(deposits.get(id), balance(id));
        assertTrue(EXPECTED.containsAll(outcomes.keySet()), outcomes.toString());
    }

    /** Each fault follows further deposits to each account, so the crowd must recover from the one before. */
    void disturb() throws Exception {
        for (int round = 0; round < 2; round++) {
            awaitDeposits();
            for (Socket socket : sockets) socket.close();
            awaitDeposits();
            ProcessHandle.current().children().findAny().orElseThrow().destroyForcibly();
        }
        awaitDeposits();
    }

    void awaitDeposits() throws InterruptedException {
        for (int id = 0; id < ACCOUNTS; id++) {
            int goal = deposits.get(id) + 20;
            while (deposits.get(id) < goal) Thread.sleep(10);
        }
    }

    /** The stores are still open, so a grant that nobody has closed would be renewed for ever. */
    void assertNothingIsLeft(Store store) throws InterruptedException {
        for (int id = 0; id < ACCOUNTS; id++) store.lock(table + id, WAIT).close();
        while (Stream.of("waiting", "held")
                .anyMatch(name -> store.metrics().value("holdfast_client_" + name) != 0)) {
            Thread.sleep(10);
        }
    }

    CompletableFuture<Void> callUntilOver(Store store) {
        CompletableFuture<Void> ended = new CompletableFuture<>();
        callAgain(store, ended);
        return ended;
    }

    void callAgain(Store store, CompletableFuture<Void> ended) {
        if (isOver) ended.complete(null);
        else call(store).whenCompleteAsync((_, error) -> {
            outcomes.merge(describe(error), 1, Integer::sum);
            callAgain(store, ended);
        });
    }

    static String describe(Throwable error) {
        return switch (error) {
            case null -> "done";
            case CompletionException wrapper -> describe(wrapper.getCause());
            case HoldfastException own -> own.code();
            default -> error.getClass().getSimpleName();
        };
    }

    CompletableFuture<Void> call(Store store) {
        ThreadLocalRandom random = ThreadLocalRandom.current();
        int id = random.nextInt(ACCOUNTS);
        long patience = random.nextInt(300);
        CompletableFuture<Grant> grant = store.lockAsync(table + id, WAIT);
        CompletableFuture<Void> call = grant.thenCompose(held -> deposit(held, id)).copy();
        switch (random.nextInt(10)) {
            case 0 -> {}
            case 1, 2, 3 -> grant.orTimeout(patience, MILLISECONDS);
            case 4, 5, 6 -> call.orTimeout(patience, MILLISECONDS).whenComplete((_, _) -> grant.cancel(false));
            default -> CompletableFuture.delayedExecutor(patience, MILLISECONDS).execute(() -> grant.cancel(false));
        }
        return call;
    }

    CompletableFuture<Void> deposit(Grant grant, int id) {
        return CompletableFuture.runAsync(
                        () -> {
                            int balance = balance(id);
                            grant.requireHeld();
                            jdbc.update("UPDATE " + table + " SET balance = ? WHERE id = ?", balance + 1, id);
                            deposits.incrementAndGet(id);
                        },
                        Thread::startVirtualThread)
                .whenComplete((_, _) -> grant.closeAsync());
    }

    int balance(int id) {
        return jdbc.queryForObject("SELECT balance FROM " + table + " WHERE id = ?", Integer.class, id);
    }

    /** Returns the store's URL. A server is reached through the proxy. */
    String through(ServerSocket proxy) {
        URI store = URI.create(System.getProperty("store"));
        if (store.getPort() < 0) return store.toString();
        inBackground(() -> {
            while (true) relay(proxy.accept(), new Socket(store.getHost(), store.getPort()));
        });
        return store.toString().replace(":" + store.getPort(), ":" + proxy.getLocalPort());
    }

    void relay(Socket client, Socket server) throws IOException {
        sockets.add(client);
        for (Socket from : List.of(client, server)) {
            Socket to = from == client ? server : client;
            from.setTcpNoDelay(true);
            inBackground(() -> {
                try (to) {
                    from.getInputStream().transferTo(to.getOutputStream());
                }
            });
        }
    }

    interface Transfer {
        void run() throws IOException;
    }

    static void inBackground(Transfer transfer) {
        Thread.ofPlatform().daemon().start(() -> {
            try {
                transfer.run();
            } catch (IOException e) {
                // The test has closed the socket.
            }
        });
    }
}
