// SPDX-License-Identifier: MIT
package ledger;

import static org.junit.jupiter.api.Assertions.assertThrows;

import holdfast.Codec;
import holdfast.Grant;
import holdfast.Option;
import holdfast.SpringGuards;
import holdfast.SpringTransactions;
import holdfast.Store;
import holdfast.ThreadLock;
import holdfast.spring.TransactionLocker;
import jakarta.persistence.EntityManager;
import java.lang.annotation.Retention;
import java.lang.annotation.RetentionPolicy;
import java.util.List;
import javax.sql.DataSource;
import ledger.Model.Deposit;
import org.hibernate.SessionFactory;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.TestInstance;
import org.junit.jupiter.params.provider.ValueSource;
import org.springframework.jdbc.datasource.DataSourceUtils;
import org.springframework.orm.ObjectOptimisticLockingFailureException;

/** The application, the locks and the rival that the tests of entities share. */
@TestInstance(TestInstance.Lifecycle.PER_CLASS)
abstract class Scenes {
    static final Option FOR_DEPOSITS = Option.refresh(Deposit.class);

    Ledger ledger;
    EntityManager entities;
    long id;

    /** Runs a test with each form that {@link #under} knows. */
    @Retention(RetentionPolicy.RUNTIME)
    @ValueSource(strings = {
        "TRANSACTION_LOCK", "LOCKER", "LOCKED", "AS_LOCK", "ONCE",
        "@Once", "@Locked alone", "run", "once", "asLock outside", "guard", "join"
    })
    @interface EachForm {}

    @BeforeAll
    void start() {
        ledger = new Ledger(List.of(Refunds.class),
                "spring.datasource.hikari.transaction-isolation=TRANSACTION_" + isolation(),
                "spring.jpa.properties.hibernate.generate_statistics=true",
                "spring.jpa.properties.hibernate.session.events.log=false",
                "spring.jpa.properties.hibernate.cache.region.factory_class=" + Rarities.Regions.class.getName());
        entities = ledger.entities;
    }

    String isolation() {
        return "READ_COMMITTED";
    }

    @AfterAll
    void stop() {
        ledger.close();
    }

    @BeforeEach
    void createItems() {
        id = ledger.newItems();
    }

    void lock(Option... options) {
        lock("account:" + id, options);
    }

    void lock(String name, Option... options) {
        ledger.context.getBean(TransactionLocker.class).lockIn(List.of(name), options);
    }

    void rival(String sql) {
        ledger.rival.execute(sql.replace("#", "" + id));
    }

    void rivalChanges(String table) {
        rival("UPDATE " + table + " SET amount = amount + 1000, version = version + 1 WHERE id = #");
    }

    static void assertRefused(Runnable request) {
        assertThrows(ObjectOptimisticLockingFailureException.class, request::run);
    }

    long countStatements(Runnable request) {
        var statistics = ledger.factory.unwrap(SessionFactory.class).getStatistics();
        statistics.clear();
        request.run();
        return statistics.getPrepareStatementCount();
    }

    <T> T bean(Class<T> type) {
        return ledger.context.getBean(type);
    }

    void under(String form, Runnable work) {
        String name = "account:" + id;
        switch (form) {
            case "@Once" -> bean(Refunds.class).once(name, work);
            case "@Locked alone" -> bean(Refunds.class).withoutTransaction(name, () -> ledger.inTransaction(work));
            case "run" -> bean(SpringTransactions.class).run(name, tx -> textAfter(work), FOR_DEPOSITS);
            case "once" -> bean(SpringTransactions.class).once(name, Codec.TEXT, tx -> textAfter(work), FOR_DEPOSITS);
            case "asLock outside" -> underOuterLock(name, work);
            case "guard" -> underGuard(name, work);
            case "join" -> ledger.inTransaction(() -> {
                new SpringGuards(bean(DataSource.class)).join(bean(Store.class), List.of(name), FOR_DEPOSITS);
                work.run();
            });
            case "joined lockIn" -> ledger.inTransaction(() -> {
                lock(FOR_DEPOSITS);
                work.run();
            });
            default -> Locks.Form.valueOf(form).run(ledger.namingLocks, name, work);
        }
    }

    private static String textAfter(Runnable work) {
        work.run();
        return "done";
    }

    private void underOuterLock(String name, Runnable work) {
        ThreadLock lock = bean(Store.class).asLock(name, FOR_DEPOSITS);
        lock.lock();
        try {
            ledger.inTransaction(work);
        } finally {
            lock.unlock();
        }
    }

    private void underGuard(String name, Runnable work) {
        try (Grant grant = bean(Store.class).lock(name, FOR_DEPOSITS)) {
            ledger.inTransaction(() -> {
                grant.guard(DataSourceUtils.getConnection(bean(DataSource.class)));
                work.run();
            });
        } catch (InterruptedException e) {
            throw new IllegalStateException(e);
        }
    }
}
