// SPDX-License-Identifier: MIT
package swap;

import holdfast.Option;
import holdfast.Store;
import java.io.IOException;
import java.util.List;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import org.redisson.Redisson;
import org.redisson.api.RedissonClient;
import org.redisson.config.Config;
import org.springframework.boot.WebApplicationType;
import org.springframework.boot.autoconfigure.EnableAutoConfiguration;
import org.springframework.boot.builder.SpringApplicationBuilder;
import org.springframework.context.ConfigurableApplicationContext;
import org.springframework.jdbc.core.JdbcTemplate;
import org.springframework.transaction.PlatformTransactionManager;

/** An application with the starter and with Redisson, on a Redis of its own. */
final class Shop implements AutoCloseable {
    final JdbcTemplate jdbc;
    final PlatformTransactionManager manager;
    final Store store;
    /** Its threads serve one request or task after another. */
    final ExecutorService pool = Executors.newCachedThreadPool(Thread.ofPlatform().daemon().factory());

    private final Process redis;
    private final ConfigurableApplicationContext context;
    private final RedissonClient redisson;

    @EnableAutoConfiguration
    static class Application {}

    Shop() throws IOException {
        String withStore = System.getProperty("build") + "/tests/lib/with_store";
        redis = new ProcessBuilder(withStore, "redis", "sh", "-c", "echo '@URL@'; exec cat").start();
        String url = redis.inputReader().readLine();
        context = new SpringApplicationBuilder(Application.class)
                .web(WebApplicationType.NONE)
                .properties("holdfast.url=" + url, "holdfast.guards.install=true")
                .properties("spring.datasource.hikari.maximum-pool-size=16")
                .run();
        jdbc = context.getBean(JdbcTemplate.class);
        manager = context.getBean(PlatformTransactionManager.class);
        store = context.getBean(Store.class);
        Config config = new Config();
        config.useSingleServer().setAddress(url).setConnectionMinimumIdleSize(2).setTimeout(60_000);
        redisson = Redisson.create(config);
        jdbc.execute("CREATE TABLE counter (id INT PRIMARY KEY, n INT NOT NULL)");
        jdbc.execute("CREATE TABLE journal (run INT, step INT, counter INT, PRIMARY KEY (run, step))");
        for (int id = 0; id < Generator.COUNTERS; id++) jdbc.update("INSERT INTO counter VALUES (?, 0)", id);
    }

    Locks redisson() {
        return name -> Locks.Handle.of(redisson.getLock("redisson:" + name));
    }

    Locks holdfast(Option... options) {
        return name -> Locks.Handle.of(store.asLock(name, options));
    }

    /** Returns the counters that differ from the number of their entries in the journal. */
    List<Integer> wrongCounters() {
        String query = "SELECT id FROM counter c WHERE n <> (SELECT COUNT(*) FROM journal WHERE counter = c.id)";
        return jdbc.queryForList(query, Integer.class);
    }

    @Override
    public void close() throws IOException {
        pool.shutdownNow();
        redisson.shutdown();
        context.close();
        redis.getOutputStream().close();
    }
}
