// SPDX-License-Identifier: MIT
import static java.nio.charset.StandardCharsets.UTF_8;

import holdfast.Grant;
import holdfast.HoldfastException;
import holdfast.Jdbc;
import holdfast.Option;
import holdfast.Store;
import java.io.BufferedReader;
import java.io.FileOutputStream;
import java.io.IOException;
import java.io.InputStreamReader;
import java.io.PrintStream;
import java.net.URI;
import java.nio.file.Path;
import java.sql.Connection;
import java.sql.DriverManager;
import java.sql.SQLException;
import java.sql.Statement;
import java.time.Duration;
import java.util.Collections;
import java.util.List;
import java.util.concurrent.Callable;
import java.util.concurrent.Executors;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.LockSupport;

/** The Java worker of the contract test. ../workers.py describes the commands that all workers have. */
final class Worker {
    static final Option KEEP = Option.keep(Duration.ofHours(1));
    static final BufferedReader INPUT = new BufferedReader(new InputStreamReader(System.in, UTF_8));
    static Store store;
    static Grant grant;
    static Connection db;

    static String jdbcUrl(String url) {
        URI uri = URI.create(url.replace("mysql:", "mariadb:"));
        return "jdbc:" + uri.getScheme() + "://127.0.0.1:" + uri.getPort() + uri.getPath()
                + "?sslMode=disable&user=" + uri.getUserInfo();
    }

    static int query(String sql) throws SQLException {
        try (Statement statement = db.createStatement()) {
            return statement.execute(sql) && statement.getResultSet().next() ? statement.getResultSet().getInt(1) : 0;
        }
    }

    static void work(Grant held, PrintStream log) {
        held.lost().thenRun(() -> log.print("ended " + System.currentTimeMillis() + "\n"));
        new Thread(() -> {
            for (long at = System.currentTimeMillis(); !held.left().isZero(); at = System.currentTimeMillis()) {
                log.print("work " + at + "\n");
                LockSupport.parkNanos(10_000_000);
            }
        }).start();
    }

    static void crowd(String name, int callers, PrintStream log) throws Exception {
        Callable<Void> turn = () -> {
            store.asLock(name).lock();
            log.print("(");
            Thread.sleep(1);
            log.print(")");
            store.asLock(name).unlock();
            return null;
        };
        for (var result : Executors.newCachedThreadPool().invokeAll(Collections.nCopies(callers, turn))) result.get();
    }

    static String pause() throws IOException {
        System.out.println("paused");
        return INPUT.readLine();
    }

    static int step(String name, String order, String point, Grant held) throws Exception {
        if (name.equals(point)) pause();
        db.setAutoCommit(false);
        if (held != null) held.guard(db);
        int value = query("SELECT settlement_" + name + "('" + order + "')");
        db.commit();
        return value;
    }

    static void settle(String order, String point, boolean locked) throws Exception {
        try (Grant held = locked ? store.lock("settle:" + order) : null) {
            if (step("begin", order, point, held) == 0) step("charge", order, point, held);
            step("finish", order, point, held);
        }
    }

    static String onceIn(String[] w) throws SQLException {
        return Jdbc.onceIn(db, w[1], () -> {
            for (int i = 4; i < w.length; i++) query(w[i]);
            return w[3];
        }, Option.request(w[2].getBytes(UTF_8)), Option.waitAtMost(Duration.ofSeconds(1)));
    }

    static Object execute(String[] w) throws Exception {
        Object result = "";
        switch (w[0]) {
            case "open" -> store = Store.open(w[1], Option.watchdog(Duration.ofMillis(Long.parseLong(w[2]))));
            case "open_lazily" -> store = Store.open(w[1], Option.lazy());
            case "lock" -> grant = store.lockAll(List.of(w).subList(1, w.length));
            case "hold" -> work(grant = store.lock(w[1]), new PrintStream(new FileOutputStream(w[2], true)));
            case "left" -> result = grant.left().toMillis();
            case "release" -> grant.close();
            case "crowd" -> crowd(w[1], Integer.parseInt(w[2]), new PrintStream(new FileOutputStream(w[3], true)));
            case "once" -> result = store.once(w[1], held -> w[3], Option.request(w[2].getBytes(UTF_8)), KEEP);
            case "once_paused" -> result = store.once(w[1], held -> pause(), KEEP);
            case "lease" -> store.asLock(w[1]).lock(Long.parseLong(w[2]), TimeUnit.MILLISECONDS);
            case "is_held" -> result = store.asLock(w[1]).isHeldByCurrentThread();
            case "unlock" -> store.asLock(w[1]).unlock();
            case "connect" -> db = DriverManager.getConnection(jdbcUrl(w[2]));
            case "begin" -> db.setAutoCommit(false);
            case "commit" -> db.commit();
            case "rollback" -> db.rollback();
            case "sql" -> result = query(w[1]);
            case "guard" -> grant.guard(db);
            case "once_in" -> result = onceIn(w);
            case "settle" -> settle(w[1], w[2], w[3].equals("locked"));
            default -> throw new IllegalArgumentException(w[0]);
        }
        return result;
    }

    public static void main(String[] arguments) throws Exception {
        if (arguments.length == 4 && arguments[0].equals("service")) {
            new Service(arguments[1], arguments[2], Path.of(arguments[3])).start();
        } else {
            obey();
        }
    }

    /** After a signal, it works on in its shutdown. */
    static void obey() throws Exception {
        Runtime.getRuntime().addShutdownHook(new Thread(() -> LockSupport.parkNanos(Long.MAX_VALUE)));
        for (String line; (line = INPUT.readLine()) != null; ) {
            try {
                System.out.println("ok " + execute(line.split("\t", -1)));
            } catch (Exception e) {
                String code = e instanceof HoldfastException known ? known.code() : "other";
                System.out.println(code + " " + e.toString().replace('\n', ' '));
            }
        }
        Runtime.getRuntime().halt(0);
    }
}
