// SPDX-License-Identifier: MIT
package bank;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;

import com.zaxxer.hikari.HikariDataSource;
import holdfast.Store;
import jakarta.persistence.EntityManager;
import java.io.IOException;
import java.util.List;
import java.util.concurrent.Callable;
import java.util.concurrent.locks.Lock;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.springframework.beans.factory.annotation.Autowired;
import org.springframework.boot.test.context.SpringBootTest;
import org.springframework.jdbc.core.JdbcTemplate;
import org.springframework.test.util.AopTestUtils;

/** The annotations on a table whose rows each need their own lock. It shares the application of TransactionTest. */
@SpringBootTest(
        classes = Bank.class,
        properties = {
            "holdfast.url=memory:",
            "holdfast.guards.install=true",
            "spring.datasource.hikari.maximum-pool-size=3"
        })
class ProtectedTableTest {
    private final String id = Support.newName();

    @Autowired
    private Teller teller;

    @Autowired
    private JdbcTemplate jdbc;

    @Autowired
    private EntityManager entities;

    @BeforeEach
    void protect(@Autowired HikariDataSource pool) throws IOException {
        jdbc.execute("CREATE TABLE IF NOT EXISTS account (id VARCHAR(64) PRIMARY KEY, balance INT NOT NULL)");
        jdbc.update("INSERT INTO account (id, balance) VALUES (?, 0)", id);
        boolean isPostgresql = pool.getJdbcUrl().startsWith("jdbc:postgresql:");
        (isPostgresql ? List.of("SELECT holdfast_protect('account', 'ROW.id')") : triggers()).forEach(jdbc::execute);
    }

    /** Leaves out the two lines that set the delimiter. */
    private static List<String> triggers() throws IOException {
        String holdfast = System.getenv("HOLDFAST_AGENT");
        var command = new ProcessBuilder(holdfast, "schema", "--protect", "account", "--lock", "ROW.id", "mysql");
        List<String> parts = List.of(new String(command.start().getInputStream().readAllBytes(), UTF_8).split(" //\n"));
        return parts.subList(1, parts.size() - 1);
    }

    @AfterEach
    void dropTable() {
        jdbc.execute("DROP TABLE account");
    }

    private int balance() {
        return jdbc.queryForObject("SELECT balance FROM account WHERE id = ?", Integer.class, id);
    }

    private String deposit() {
        return "balance " + ++entities.find(Account.class, id).balance;
    }

    private void assertRefused(Callable<?> call) {
        assertThatThrownBy(call::call).hasMessageContaining("holdfast LK012");
        assertEquals(0, balance());
    }

    @Test
    void annotatedMethodsMayWrite() throws Exception {
        teller.locked(id, this::deposit);
        for (int i = 0; i < 2; i++) {
            teller.charge(id, 1, () -> {
                deposit();
                return List.of();
            });
            teller.once(id, this::deposit);
        }
        assertEquals(3, balance());
    }

    @Test
    void anInnerCallMayWriteAndLeavesNoPermission() throws Exception {
        assertThrows(IllegalStateException.class, () -> teller.locked("order" + id, () -> {
            throw new IllegalStateException(teller.locked(id, this::deposit));
        }));
        assertRefused(() -> teller.withoutLock(this::deposit));
        teller.locked("order" + id, () -> teller.locked(id, this::deposit));
        assertThatThrownBy(() -> teller.withoutLock(this::deposit)).hasMessageContaining("holdfast LK012");
        assertEquals(1, balance());
    }

    @Test
    void aNewTransactionMayWrite() throws Exception {
        teller.withoutLock(() -> teller.lockedInNewTransaction(id, this::deposit));
        teller.locked(id, () -> Habits.afterCommit(() -> teller.locked(id, this::deposit)));
        assertEquals(2, balance());
    }

    @Test
    void anotherRowsLockIsRefused() {
        assertRefused(() -> teller.withRetries(id + "-other", this::deposit));
    }

    @Test
    void aCallFromTheSameBeanIsRefused() {
        Teller self = AopTestUtils.getUltimateTargetObject(teller);
        assertRefused(() -> teller.withoutLock(() -> self.locked(id, this::deposit)));
    }

    @Test
    void aLockAroundTheTransactionalMethodIsRefused() {
        assertRefused(() -> teller.withoutTransaction(id, () -> teller.withoutLock(this::deposit)));
    }

    @Test
    void aLockInsideTheTransactionIsRefused(@Autowired Store store) {
        Lock lock = store.asLock(id);
        assertRefused(() -> teller.withoutLock(() -> {
            lock.lock();
            try {
                return deposit();
            } finally {
                lock.unlock();
            }
        }));
    }
}
