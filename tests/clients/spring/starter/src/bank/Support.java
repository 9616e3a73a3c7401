// SPDX-License-Identifier: MIT
package bank;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;

import holdfast.HoldfastException;
import holdfast.HoldfastMetrics;
import holdfast.spring.HoldfastAutoConfiguration;
import java.io.IOException;
import java.sql.Statement;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.UUID;
import java.util.concurrent.Callable;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.Future;
import java.util.concurrent.FutureTask;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.Lock;
import javax.sql.DataSource;
import org.awaitility.Awaitility;
import org.junit.jupiter.api.function.Executable;
import org.springframework.boot.autoconfigure.AutoConfigurations;
import org.springframework.boot.autoconfigure.aop.AopAutoConfiguration;
import org.springframework.boot.autoconfigure.context.PropertyPlaceholderAutoConfiguration;
import org.springframework.boot.test.context.runner.ApplicationContextRunner;
import org.springframework.jdbc.core.JdbcTemplate;
import org.springframework.jdbc.datasource.DriverManagerDataSource;
import org.springframework.jdbc.support.JdbcTransactionManager;
import org.springframework.transaction.annotation.EnableTransactionManagement;

/** What the tests share. */
final class Support {
    /** The store that several applications of one test share. */
    static final String SHARED_STORE = System.getProperty("store");

    /** An application with the starter, and without a database. */
    static final ApplicationContextRunner APPLICATION = new ApplicationContextRunner()
            .withConfiguration(AutoConfigurations.of(
                    AopAutoConfiguration.class,
                    PropertyPlaceholderAutoConfiguration.class,
                    HoldfastAutoConfiguration.class))
            .withPropertyValues("holdfast.url=memory:");

    private static final Duration PATIENCE = Duration.ofMinutes(2);

    private Support() {}

    static String newName() {
        return UUID.randomUUID().toString();
    }

    static HoldfastException assertCode(String code, Executable call) {
        HoldfastException error = assertThrows(HoldfastException.class, call);
        assertEquals(code, error.code(), error.getMessage());
        return error;
    }

    static <T> Future<T> inBackground(Callable<T> work) {
        FutureTask<T> task = new FutureTask<>(work);
        new Thread(task).start();
        return task;
    }

    static <T> List<T> inCrowd(int size, Callable<T> call) throws Exception {
        List<Future<T>> calls = new ArrayList<>();
        for (int i = 0; i < size; i++) calls.add(inBackground(call));
        List<T> results = new ArrayList<>();
        for (Future<T> each : calls) results.add(each.get());
        return results;
    }

    static void await(Callable<Boolean> condition) {
        Awaitility.await().pollInterval(Duration.ofMillis(10)).atMost(PATIENCE).until(condition);
    }

    static void await(CountDownLatch latch) throws InterruptedException {
        if (!latch.await(PATIENCE.toSeconds(), TimeUnit.SECONDS)) throw new AssertionError("waited in vain");
    }

    static double takeOvers() {
        return HoldfastMetrics.ofProcess().value("holdfast_client_take_overs_total");
    }

    static long standbys() {
        return Thread.getAllStackTraces().keySet().stream()
                .filter(thread -> thread.getName().equals("holdfast-standby"))
                .count();
    }

    /** Creates a database beside that of the tests, without any table. */
    static DriverManagerDataSource newDatabase() {
        String url = System.getenv("SPRING_DATASOURCE_URL");
        String name = "bank" + newName().replace("-", "");
        new JdbcTemplate(new DriverManagerDataSource(url)).execute("CREATE DATABASE " + name);
        return new DriverManagerDataSource(url.replaceFirst("/\\w*\\?", "/" + name + "?"));
    }

    /** Creates a database with one wallet. */
    static DriverManagerDataSource newTenant() {
        DriverManagerDataSource database = newDatabase();
        new JdbcTemplate(database).execute("CREATE TABLE wallet AS SELECT 1 AS id, 0 AS balance");
        return database;
    }

    static boolean isPostgresql() {
        return System.getenv("SPRING_DATASOURCE_URL").startsWith("jdbc:postgresql:");
    }

    /** The lock is an expression over ROW. Of MySQL's script, the two lines that set the delimiter are left out. */
    static void protect(JdbcTemplate jdbc, String table, String lock) throws IOException {
        if (isPostgresql()) {
            jdbc.execute("SELECT holdfast_protect('" + table + "', $$" + lock + "$$)");
            return;
        }
        String holdfast = System.getenv("HOLDFAST_AGENT");
        var command = new ProcessBuilder(holdfast, "schema", "--protect", table, "--lock", lock, "mysql");
        List<String> parts = List.of(new String(command.start().getInputStream().readAllBytes(), UTF_8).split(" //\n"));
        jdbc.execute((Statement statement) -> {
            for (String part : parts.subList(1, parts.size() - 1)) statement.execute(part);
            return null;
        });
    }

    static void assertUnpermitted(Callable<?> write) {
        assertThatThrownBy(write::call).hasStackTraceContaining("holdfast LK012");
    }

    static String depositIn(DataSource tenant) {
        new JdbcTemplate(tenant).update("UPDATE wallet SET balance = balance + 1 WHERE id = 1");
        return "paid";
    }

    static int balanceIn(DataSource tenant) {
        return new JdbcTemplate(tenant).queryForObject("SELECT balance FROM wallet", Integer.class);
    }

    static <T> T under(Lock lock, Callable<T> work) throws Exception {
        lock.lock();
        try {
            return work.call();
        } finally {
            lock.unlock();
        }
    }

    /** An application with a {@link Teller} on this data source. */
    static ApplicationContextRunner applicationOn(DataSource dataSource) {
        return APPLICATION
                .withUserConfiguration(WithTransactions.class, Teller.class)
                .withBean(JdbcTransactionManager.class, () -> new JdbcTransactionManager(dataSource));
    }

    @EnableTransactionManagement
    static class WithTransactions {}
}
