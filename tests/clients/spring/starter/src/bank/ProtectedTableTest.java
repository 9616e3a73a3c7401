// SPDX-License-Identifier: MIT
package bank;

import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;

import holdfast.Grant;
import holdfast.SpringGuards;
import holdfast.Store;
import holdfast.ThreadLock;
import holdfast.spring.TransactionLocker;
import jakarta.persistence.EntityManager;
import java.io.IOException;
import java.util.List;
import java.util.concurrent.Callable;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.springframework.beans.factory.annotation.Autowired;
import org.springframework.boot.test.context.SpringBootTest;
import org.springframework.jdbc.core.JdbcTemplate;
import org.springframework.jdbc.datasource.DataSourceUtils;
import org.springframework.jdbc.datasource.DataSourceUtils;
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
    void protect() throws IOException {
        jdbc.execute("CREATE TABLE IF NOT EXISTS account (id VARCHAR(64) PRIMARY KEY, balance INT NOT NULL)");
        jdbc.update("INSERT INTO account (id, balance) VALUES (?, 0)", id);
        Support.protect(jdbc, "account", "ROW.id");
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
        assertThrows(IllegalStateException.class, () -> teller.retryingAtReadCommitted("order" + id, () -> {
            throw new IllegalStateException(teller.locked(id, this::deposit));
        }));
        assertRefused(() -> teller.withoutLock(this::deposit));
        teller.retryingAtReadCommitted("order" + id, () -> teller.locked(id, this::deposit));
        assertThatThrownBy(() -> teller.withoutLock(this::deposit)).hasMessageContaining("holdfast LK012");
        assertEquals(1, balance());
    }

    @Test
    void eachJoinMayWriteAndLeavesNoPermission(@Autowired Store store) throws Exception {
        teller.withoutLock(() -> teller.locked(id, this::deposit));
        teller.withoutLock(() -> {
            new SpringGuards(jdbc.getDataSource()).join(store, id);
            return deposit();
        });
        try (Grant grant = store.lock(id)) {
            teller.withoutLock(() -> {
                grant.guard(DataSourceUtils.getConnection(jdbc.getDataSource()));
                return deposit();
            });
        }
        Support.assertUnpermitted(() -> teller.withoutLock(this::deposit));
        assertEquals(3, balance());
    }

    @Test
    void bothKindsOfLockMayMeetInOneTransaction(@Autowired TransactionLocker locker) throws Exception {
        teller.locked("order" + id, () -> locker.lockIn(List.of(id), this::deposit));
        teller.atReadCommitted(() -> locker.lockIn(List.of("order" + id), () -> teller.locked(id, this::deposit)));
        teller.withoutLock(() -> teller.locked(id, () -> {
            locker.lockIn(id);
            return teller.withRetries(id, this::deposit);
        }));
        assertEquals(3, balance());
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
    void aLockAroundOrInsideTheTransactionMayWrite(@Autowired Store store) throws Exception {
        teller.withoutTransaction(id, () -> teller.withoutLock(this::deposit));
        ThreadLock lock = store.asLock(id);
        teller.withoutLock(() -> {
            lock.lock();
            try {
                lock.grant().guard(DataSourceUtils.getConnection(jdbc.getDataSource()));
                return deposit();
            } finally {
                lock.unlock();
            }
        });
        assertEquals(2, balance());
    }
}
