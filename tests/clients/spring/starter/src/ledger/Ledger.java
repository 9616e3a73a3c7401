// SPDX-License-Identifier: MIT
package ledger;

import jakarta.persistence.EntityManager;
import jakarta.persistence.EntityManagerFactory;
import java.util.ArrayList;
import java.util.List;
import java.util.UUID;
import org.springframework.boot.WebApplicationType;
import org.springframework.boot.autoconfigure.EnableAutoConfiguration;
import org.springframework.boot.builder.SpringApplicationBuilder;
import org.springframework.context.ConfigurableApplicationContext;
import org.springframework.jdbc.core.JdbcTemplate;
import org.springframework.jdbc.datasource.DriverManagerDataSource;
import org.springframework.jdbc.datasource.SingleConnectionDataSource;
import org.springframework.orm.jpa.EntityManagerHolder;
import org.springframework.orm.jpa.SharedEntityManagerCreator;
import org.springframework.transaction.support.TransactionSynchronizationManager;
import org.springframework.transaction.support.TransactionTemplate;

/** An application with JPA and the properties of the Spring guide, on a database of its own. */
final class Ledger implements AutoCloseable {
    static final List<String> TABLES = List.of("wallet", "deposit", "purchase", "cart", "customer");

    final ConfigurableApplicationContext context;
    final EntityManagerFactory factory;
    final EntityManager entities;
    final TransactionTemplate transaction;
    final Locks locks;
    final Locks namingLocks;
    /** It takes part in the application's transactions. */
    final JdbcTemplate jdbc;
    /** It has a connection of its own, on which each statement commits at once. */
    final JdbcTemplate rival;

    private final SingleConnectionDataSource ofRival;
    private long lastId;

    @EnableAutoConfiguration(
            excludeName = {
                "org.springframework.boot.autoconfigure.data.redis.RedisAutoConfiguration",
                "org.springframework.boot.data.redis.autoconfigure.DataRedisAutoConfiguration"
            })
    static class Application {}

    Ledger(List<Class<?>> beans, String... properties) {
        this(newDatabase(), beans, properties);
    }

    Ledger(String url, List<Class<?>> beans, String... properties) {
        context = new SpringApplicationBuilder(Application.class, Locks.class, NamingLocks.class)
                .sources(beans.toArray(Class<?>[]::new))
                .web(WebApplicationType.NONE)
                .properties(
                        "holdfast.url=memory:",
                        "holdfast.guards.install=true",
                        "holdfast.guards.take-over=30s",
                        "spring.datasource.hikari.transaction-isolation=TRANSACTION_READ_COMMITTED",
                        "spring.jpa.hibernate.ddl-auto=create-only")
                .properties(properties)
                .run("--spring.datasource.url=" + url);
        factory = context.getBean(EntityManagerFactory.class);
        entities = SharedEntityManagerCreator.createSharedEntityManager(factory);
        transaction = context.getBean(TransactionTemplate.class);
        locks = context.getBean("locks", Locks.class);
        namingLocks = context.getBean(NamingLocks.class);
        jdbc = context.getBean(JdbcTemplate.class);
        ofRival = new SingleConnectionDataSource(url, true);
        rival = new JdbcTemplate(ofRival);
        rival.execute("CREATE TABLE paid (id BIGINT PRIMARY KEY, amount INT)");
        TABLES.forEach(table -> rival.execute("CREATE INDEX of_" + table + " ON part (" + table + ")"));
    }

    static String newDatabase() {
        String url = System.getenv("SPRING_DATASOURCE_URL");
        String name = "ledger" + UUID.randomUUID().toString().replace("-", "");
        new JdbcTemplate(new DriverManagerDataSource(url)).execute("CREATE DATABASE " + name);
        return url.replaceFirst("/\\w*\\?", "/" + name + "?");
    }

    /** Creates an item of each kind, with the amount 1 and two parts of 2 and 30. Returns the id that they share. */
    long newItems() {
        List<String> rows = new ArrayList<>(List.of(
                "paid VALUES (#, 0)",
                "wallet (id, amount) VALUES (#, 1)",
                "deposit (id, amount, version) VALUES (#, 1, 0)",
                "savings (id, rate) VALUES (#, 0)",
                "purchase (id, amount, version) VALUES (#, 1, 0)",
                "cart (id, amount, purchase_id) VALUES (#, 1, #)",
                "customer (id, amount, settings, title) VALUES (#, 1, 'en', 'new')"));
        TABLES.forEach(table -> rows.add("part (" + table + ", amount) VALUES (#, 2), (#, 30)"));
        long id = ++lastId;
        transaction.executeWithoutResult(status -> jdbc.batchUpdate(
                rows.stream().map(row -> "INSERT INTO " + row.replace("#", "" + id)).toArray(String[]::new)));
        return id;
    }

    int amount(String table, long id) {
        return rival.queryForObject("SELECT amount FROM " + table + " WHERE id = ?", Integer.class, id);
    }

    int sumOfParts(String table, long id) {
        return rival.queryForObject("SELECT SUM(amount) FROM part WHERE " + table + " = ?", Integer.class, id);
    }

    void pay(long id, int amount) {
        jdbc.update("UPDATE paid SET amount = amount + ? WHERE id = ?", amount, id);
    }

    /** Loads an item together with those of its parts that meet the condition. */
    <T> T fetch(Class<T> type, long id, String condition) {
        String query = "SELECT i FROM %s i JOIN FETCH i.parts p WHERE i.id = :id AND %s";
        return entities.createQuery(query.formatted(type.getSimpleName(), condition), type)
                .setParameter("id", id)
                .getSingleResult();
    }

    void inTransaction(Runnable work) {
        transaction.executeWithoutResult(status -> work.run());
    }

    /** Binds a session as open-in-view does. */
    void inView(Runnable request) {
        try (EntityManager session = factory.createEntityManager()) {
            TransactionSynchronizationManager.bindResource(factory, new EntityManagerHolder(session));
            request.run();
        } finally {
            TransactionSynchronizationManager.unbindResource(factory);
        }
    }

    @Override
    public void close() {
        ofRival.destroy();
        context.close();
    }
}
