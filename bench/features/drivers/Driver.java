// SPDX-License-Identifier: MIT
//
// The driver for Java, with the JDBC drivers of PostgreSQL and MariaDB, and with Redisson.
// protocol.py describes what it does.

import static java.lang.Integer.parseInt;
import static java.nio.charset.StandardCharsets.UTF_8;

import holdfast.Codec;
import holdfast.Grant;
import holdfast.Jdbc;
import holdfast.JdbcTransactions;
import holdfast.Option;
import holdfast.Store;
import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStreamReader;
import java.net.Socket;
import java.net.URI;
import java.sql.Connection;
import java.sql.DriverManager;
import java.sql.SQLException;
import java.sql.Statement;
import java.time.Duration;
import java.time.ZoneId;
import java.util.ArrayDeque;
import java.util.Collections;
import java.util.Deque;
import java.util.List;
import java.util.concurrent.Callable;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicLong;
import java.util.concurrent.locks.Lock;
import java.util.regex.Pattern;
import java.util.stream.IntStream;
import org.redisson.Redisson;
import org.redisson.api.RedissonClient;
import org.redisson.config.Config;
import org.springframework.jdbc.datasource.SingleConnectionDataSource;

public class Driver {
    record Call(String operation, String name, int size, String sql, Callable<Long> work) {
        List<String> names() {
            return IntStream.range(0, size).mapToObj(number -> name + ":" + number).toList();
        }
    }

    static final BufferedReader input = new BufferedReader(new InputStreamReader(System.in));
    static final ExecutorService threads = Executors.newCachedThreadPool();
    static final AtomicLong serial = new AtomicLong();
    static final Deque<AutoCloseable> opened = new ArrayDeque<>();
    static Store store;
    static RedissonClient redisson;
    static Connection manual, autoCommit;
    static JdbcTransactions transactions;
    static String preparedSemaphore = "";

    static long perform(Call call) throws Exception {
        String name = call.name;
        return switch (call.operation) {
            case "mutex" -> use(store.lock(name), call);
            case "fair" -> use(store.lock(name, Option.fair()), call);
            case "reader" -> use(store.readLock(name), call);
            case "writer" -> use(store.writeLock(name), call);
            case "semaphore" -> use(store.semaphore(name, 5), call);
            case "set" -> use(store.lockAll(call.names()), call);
            case "async" -> store.lockAsync(name).thenCompose(Grant::closeAsync).thenApply(_ -> 1L).join();
            case "reenter" -> use(store.asLock(name), call.size, call);
            case "once" -> once(call, Option.keep(Duration.ofHours(1)));
            case "period" -> once(call, Option.every("0 3 * * *"), Option.zone(ZoneId.of("UTC")));
            case "lock-in" -> lockIn(call);
            case "share-in" -> shareIn(call);
            case "guard" -> transactions.run(call.names(), tx -> 1 + execute(tx.connection(), call.sql));
            case "key" -> key(call);
            case "holders" -> store.holders(name).size();
            case "sql" -> sql(call);
            case "peer-mutex" -> use(redisson.getLock(name), 0, call);
            case "peer-fair" -> use(redisson.getFairLock(name), 0, call);
            case "peer-reader" -> use(redisson.getReadWriteLock(name).readLock(), 0, call);
            case "peer-writer" -> use(redisson.getReadWriteLock(name).writeLock(), 0, call);
            case "peer-semaphore" -> peerSemaphore(call);
            case "peer-set" -> use(multiLock(call), 0, call);
            case "peer-async" -> peerAsync(call);
            case "peer-reenter" -> use(redisson.getLock(name), call.size, call);
            default -> throw new IllegalArgumentException(call.operation);
        };
    }

    static long use(Grant grant, Call call) throws Exception {
        try (grant) {
            return call.work.call();
        }
    }

    static long use(Lock lock, int reentries, Call call) throws Exception {
        lock.lock();
        try {
            return reentries == 0 ? call.work.call() : use(lock, reentries - 1, call);
        } finally {
            lock.unlock();
        }
    }

    // An asynchronous caller has no thread, so it gives Redisson a number in its place.
    static long peerAsync(Call call) {
        var lock = redisson.getLock(call.name);
        long owner = serial.incrementAndGet();
        lock.lockAsync(owner).thenCompose(_ -> lock.unlockAsync(owner)).toCompletableFuture().join();
        return 1;
    }

    // This is the faster of Redisson's two forms. It keeps all names in one key.
    static Lock multiLock(Call call) {
        return redisson.getMultiLock(call.name, List.<Object>copyOf(call.names()));
    }

    // Redisson waits for a replica only if its configuration names that replica.
    static Config redissonConfig(URI master) throws IOException {
        int timeoutMs = 60_000; // on a busy machine, a crowd can exceed Redisson's default of 3 s
        var config = new Config();
        try (var socket = new Socket(master.getHost(), master.getPort())) {
            socket.getOutputStream().write("INFO replication\r\nQUIT\r\n".getBytes(UTF_8));
            var replica = Pattern.compile(",port=(\\d+)")
                    .matcher(new String(socket.getInputStream().readAllBytes(), UTF_8));
            if (replica.find()) {
                config.useMasterSlaveServers()
                        .setMasterAddress(master.toString())
                        .addSlaveAddress("redis://127.0.0.1:" + replica.group(1))
                        .setTimeout(timeoutMs);
            } else {
                config.useSingleServer().setAddress(master.toString()).setTimeout(timeoutMs);
            }
        }
        return config;
    }

    // Of Redisson's two semaphores, this one has leases, as Holdfast's does.
    static long peerSemaphore(Call call) throws Exception {
        var semaphore = redisson.getPermitExpirableSemaphore(call.name);
        if (!call.name.equals(preparedSemaphore)) semaphore.trySetPermits(5);
        preparedSemaphore = call.name;
        semaphore.release(semaphore.acquire(30, TimeUnit.SECONDS));
        return 1;
    }

    static String result(Call call, AtomicLong runs) {
        runs.incrementAndGet();
        return "x".repeat(call.size);
    }

    static long checked(String result, Call call, AtomicLong runs) {
        if (result.length() != call.size) throw new IllegalStateException("the result is wrong");
        return runs.get();
    }

    static long once(Call call, Option... options) throws Exception {
        var runs = new AtomicLong();
        return checked(store.once(call.name, grant -> result(call, runs), options), call, runs);
    }

    static long key(Call call) throws Exception {
        var runs = new AtomicLong();
        String result = transactions.once(call.name, Codec.TEXT, tx -> {
            execute(tx.connection(), call.sql);
            return result(call, runs);
        });
        return checked(result, call, runs);
    }

    static long lockIn(Call call) throws Exception {
        Jdbc.lockIn(manual, call.names(), () -> execute(manual, call.sql));
        manual.commit();
        return 1;
    }

    static long shareIn(Call call) throws Exception {
        Option shared = Option.shared(call.names().toArray(String[]::new));
        Jdbc.lockIn(manual, List.of(), () -> execute(manual, call.sql), shared);
        manual.commit();
        return 1;
    }

    static long execute(Connection db, String sql) throws SQLException {
        try (Statement statement = db.createStatement()) {
            return statement.execute(sql) && statement.getResultSet().next() ? statement.getResultSet().getLong(1) : 0;
        }
    }

    static long sql(Call call) throws SQLException {
        Connection db = call.sql.contains("BEGIN") ? manual : autoCommit;
        long total = 0;
        for (String statement : call.sql.split(";")) {
            if (statement.equals("COMMIT")) db.commit();
            else if (!statement.equals("BEGIN")) total += execute(db, statement);
        }
        return total;
    }

    static Connection connect(URI url) throws SQLException {
        String address = url.getScheme().replace("mysql", "mariadb") + "://" + url.getHost() + ":" + url.getPort();
        String jdbcUrl = "jdbc:" + address + url.getPath() + "?sslMode=disable";
        Connection db = DriverManager.getConnection(jdbcUrl, url.getUserInfo(), "");
        opened.push(db);
        return db;
    }

    static String open(String storeUrl, String databaseUrl) throws IOException, SQLException {
        opened.push(store = Store.open(storeUrl));
        if (storeUrl.startsWith("redis:")) {
            redisson = Redisson.create(redissonConfig(URI.create(storeUrl)));
            opened.push(() -> redisson.shutdown(0, 10, TimeUnit.SECONDS));
        }
        if (!databaseUrl.equals("-")) {
            autoCommit = connect(URI.create(databaseUrl));
            manual = connect(URI.create(databaseUrl));
            manual.setAutoCommit(false);
            transactions = new JdbcTransactions(store, new SingleConnectionDataSource(autoCommit, true));
        }
        return "";
    }

    static String close() throws Exception {
        while (!opened.isEmpty()) opened.pop().close();
        return "";
    }

    static long awaitRelease() throws Exception {
        System.out.println("ok " + System.nanoTime());
        input.readLine();
        return System.nanoTime();
    }

    static String run(String operation, String name, int size, int callers, long ms, String sql) throws Exception {
        var calls = new AtomicLong();
        long began = System.nanoTime(), total = 0;
        Callable<Long> repeat = () -> {
            long yields = 0;
            do {
                String own = name.endsWith("+") ? name + serial.incrementAndGet() : name;
                yields += perform(new Call(operation, own, size, sql, () -> 1L));
                calls.incrementAndGet();
            } while (System.nanoTime() - began < ms * 1_000_000);
            return yields;
        };
        for (Future<Long> caller : threads.invokeAll(Collections.nCopies(callers, repeat))) total += caller.get();
        return calls + " " + total + " " + (System.nanoTime() - began);
    }

    static Object answer(String[] words) throws Exception {
        return switch (words[0]) {
            case "open" -> open(words[1], words[2]);
            case "close" -> close();
            case "hold" -> perform(new Call(words[1], words[2], 1, "", Driver::awaitRelease));
            default -> run(words[1], words[2], parseInt(words[3]), parseInt(words[4]), parseInt(words[5]), words[6]);
        };
    }

    public static void main(String[] arguments) {
        try {
            for (String line; (line = input.readLine()) != null; ) {
                System.out.println("ok " + answer(line.split(" ", 7)));
            }
        } catch (Exception e) {
            System.out.println("failed " + e);
            e.printStackTrace();
        }
        System.exit(0);
    }
}
