// SPDX-License-Identifier: MIT
package bank;

import static bank.Support.assertCode;
import static bank.Support.balanceIn;
import static bank.Support.depositIn;
import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assumptions.assumeFalse;

import holdfast.Store;
import holdfast.ThreadLock;
import java.util.concurrent.Callable;
import java.util.stream.Stream;
import javax.sql.DataSource;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.springframework.boot.test.context.runner.ApplicationContextRunner;
import org.springframework.jdbc.core.JdbcTemplate;
import org.springframework.jdbc.datasource.DriverManagerDataSource;

/** While Connector/J streams a result, its connection takes no other statement. */
class StreamingTest {
    private DataSource database;
    private ApplicationContextRunner application;

    @BeforeEach
    void connect() {
        assumeFalse(Support.isPostgresql());
        database = new DriverManagerDataSource(Support.newTenant().getUrl().replace("jdbc:mariadb:", "jdbc:mysql:"));
        application = Support.applicationOn(database).withPropertyValues("holdfast.guards.install=true");
    }

    private <T> T whileStreaming(Callable<T> work) throws Exception {
        JdbcTemplate jdbc = new JdbcTemplate(database);
        jdbc.setFetchSize(Integer.MIN_VALUE);
        try (Stream<Integer> _ = jdbc.queryForStream("SELECT id FROM wallet", (row, number) -> number)) {
            return work.call();
        }
    }

    @Test
    void aLockAroundANewTransactionIsOnlyALock() {
        application.run(context -> {
            Teller teller = context.getBean(Teller.class);
            ThreadLock lock = context.getBean(Store.class).asLock("wallet");
            Callable<?> deposit = () -> {
                lock.lock();
                teller.inNewTransaction(() -> depositIn(database));
                lock.unlock();
                assertFalse(lock.isLocked());
                return null;
            };
            teller.atRepeatableRead(() -> whileStreaming(deposit));
            teller.atReadCommitted(() -> whileStreaming(deposit));
        });
        assertEquals(2, balanceIn(database));
    }

    @Test
    void aWriteBetweenTwoStreamsIsNotMissed() {
        application.run(context -> {
            ThreadLock lock = context.getBean(Store.class).asLock("wallet");
            Callable<?> request = () -> {
                whileStreaming(lock::tryLock);
                depositIn(database);
                return whileStreaming(() -> {
                    lock.unlock();
                    return null;
                });
            };
            assertThat(assertCode("HF_ETRANSACTION", () -> context.getBean(Teller.class).withoutLock(request)))
                    .hasMessageContainingAll("streamed", "lockOnly");
        });
        assertEquals(0, balanceIn(database));
    }
}
