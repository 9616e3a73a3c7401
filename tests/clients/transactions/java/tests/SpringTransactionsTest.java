// SPDX-License-Identifier: MIT
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertSame;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assumptions.assumeTrue;
import static org.springframework.transaction.support.TransactionSynchronizationManager.registerSynchronization;

import com.alibaba.druid.pool.DruidDataSource;
import com.alibaba.druid.wall.WallFilter;
import holdfast.Codec;
import holdfast.HoldfastException;
import holdfast.JdbcTransactions;
import holdfast.Option;
import holdfast.SpringTransactions;
import java.io.IOException;
import java.sql.Connection;
import java.sql.SQLException;
import java.util.concurrent.atomic.AtomicBoolean;
import javax.sql.DataSource;
import org.apache.ibatis.session.ExecutorType;
import org.junit.jupiter.api.Test;
import org.mybatis.spring.SqlSessionTemplate;
import org.postgresql.core.BaseConnection;
import org.springframework.jdbc.core.JdbcTemplate;
import org.springframework.jdbc.datasource.LazyConnectionDataSourceProxy;
import org.springframework.jdbc.datasource.TransactionAwareDataSourceProxy;
import org.springframework.jdbc.support.JdbcTransactionManager;
import org.springframework.transaction.TransactionDefinition;
import org.springframework.transaction.support.DefaultTransactionDefinition;
import org.springframework.transaction.support.TransactionSynchronization;
import org.springframework.transaction.support.TransactionTemplate;

/** The form in which Holdfast runs the transaction, under Spring's manager for JDBC and MyBatis. */
class SpringTransactionsTest extends Bank {
    private final JdbcTransactionManager manager = new JdbcTransactionManager(POOL);
    private final SpringTransactions transactions = new SpringTransactions(STORE, manager, POOL);
    private final TransactionTemplate template = new TransactionTemplate(manager);

    private String pay(DataSource dataSource) {
        new JdbcTemplate(dataSource).update(deposit);
        return "paid";
    }

    private static void beforeCommit(Runnable action) {
        registerSynchronization(new TransactionSynchronization() {
            @Override
            public void beforeCommit(boolean readOnly) {
                action.run();
            }
        });
    }

    private static void beforeCompletion(Runnable action) {
        registerSynchronization(new TransactionSynchronization() {
            @Override
            public void beforeCompletion() {
                action.run();
            }
        });
    }

    private static void afterCommit(Runnable action) {
        registerSynchronization(new TransactionSynchronization() {
            @Override
            public void afterCommit() {
                action.run();
            }
        });
    }

    @Test
    void aCheckedExceptionRollsBack() throws Exception {
        IOException failure = new IOException();
        assertSame(failure, assertThrows(IOException.class, () -> transactions.run(id, transaction -> {
            pay(POOL);
            throw failure;
        })));
        assertEquals(0, balance(id));
        assertFree();
    }

    @Test
    void rollbackOnlyIsNoSuccess() {
        assertCode("HF_ETRANSACTION", () -> transactions.once(id, Codec.TEXT, transaction -> {
            transaction.status().setRollbackOnly();
            return pay(POOL);
        }));
        assertCode("HF_ETRANSACTION", () -> transactions.once(id, Codec.TEXT, transaction -> {
            template.executeWithoutResult(inner -> inner.setRollbackOnly());
            return pay(POOL);
        }));
        assertCode("HF_ETRANSACTION", () -> transactions.once(id, Codec.TEXT, transaction -> {
            beforeCommit(transaction.status()::setRollbackOnly);
            return pay(POOL);
        }));
        assertEquals(0, balance(id));
    }

    @Test
    void theDefinitionChoosesTheLevel() throws Exception {
        DefaultTransactionDefinition definition = new DefaultTransactionDefinition();
        definition.setIsolationLevel(TransactionDefinition.ISOLATION_SERIALIZABLE);
        int level = transactions.with(definition).run(id, inside -> inside.connection().getTransactionIsolation());
        assertEquals(Connection.TRANSACTION_SERIALIZABLE, level);
        definition.setReadOnly(true);
        assertCode("HF_ETRANSACTION", () -> transactions.with(definition));
        var supports = new DefaultTransactionDefinition(TransactionDefinition.PROPAGATION_SUPPORTS);
        assertCode("HF_ETRANSACTION", () -> transactions.with(supports));
    }

    @Test
    void theDataSourceMustBeTheManagers() throws Exception {
        DataSource other = OUTSIDE.getDataSource();
        assertCode("HF_ETRANSACTION", () -> new SpringTransactions(STORE, manager, other).run(id, any -> pay(other)));
        assertEquals(0, balance(id));
        assertFree();
    }

    @Test
    void proxiesOfTheDataSourceWork() {
        DataSource lazy = new LazyConnectionDataSourceProxy(POOL);
        for (DataSource proxy : new DataSource[] {lazy, new TransactionAwareDataSourceProxy(lazy)}) {
            var proxied = new SpringTransactions(STORE, new JdbcTransactionManager(proxy), proxy);
            proxied.run(id, transaction -> pay(proxy));
            assertThrows(IOException.class, () -> proxied.run(id, transaction -> {
                throw new IOException(pay(proxy));
            }));
        }
        assertEquals(2, balance(id));
    }

    @Test
    void workThatGoesAroundTheProxyIsNoSuccess() {
        DataSource lazy = new LazyConnectionDataSourceProxy(POOL);
        var proxied = new SpringTransactions(STORE, new JdbcTransactionManager(lazy), lazy);
        assertCode("HF_ETRANSACTION", () -> proxied.run(id, transaction -> pay(POOL)));
    }

    @Test
    void noCallRunsInsideATransactionOrItsCallbacks() {
        var ofJdbc = new JdbcTransactions(STORE, new TransactionAwareDataSourceProxy(POOL));
        template.executeWithoutResult(status -> {
            assertCode("HF_ETRANSACTION", () -> ofJdbc.run(id, transaction -> pay(POOL)));
            assertCode("HF_ETRANSACTION", transactions::installGuards);
            afterCommit(() -> assertCode("HF_ETRANSACTION", () -> transactions.run(id, transaction -> pay(POOL))));
        });
        assertEquals(0, balance(id));
    }

    @Test
    void aConflictAfterTheCommitRepeatsNothing() {
        RuntimeException conflict = new RuntimeException(new SQLException("a conflict", "40001"));
        Runnable conflicting = () -> {
            throw conflict;
        };
        assertSame(conflict, assertThrows(RuntimeException.class, () -> transactions.run(id, transaction -> {
            afterCommit(conflicting);
            return pay(POOL);
        }, Option.retries(3))));
        assertEquals(1, balance(id));
    }

    @Test
    void theCloseComesAfterOtherCallbacks() {
        assertThrows(HoldfastException.class, () -> transactions.run(id, transaction -> {
            beforeCommit(() -> new JdbcTemplate(POOL).execute("ROLLBACK"));
            return pay(POOL);
        }));
    }

    @Test
    void aFailureAfterTheCloseIsNoSuccess() throws Exception {
        assumeTrue(SERVER.isPostgresql());
        Option every = Option.every("360d");
        AtomicBoolean hasSeenCommit = new AtomicBoolean();
        assertCode("HF_ETRANSACTION", () -> transactions.once(id, Codec.TEXT, transaction -> {
            beforeCommit(() -> beforeCompletion(() -> failQuietly(transaction.connection())));
            afterCommit(() -> hasSeenCommit.set(true));
            return pay(POOL);
        }, every));
        assertFalse(hasSeenCommit.get());
        transactions.once(id, Codec.TEXT, transaction -> pay(POOL), every);
        assertEquals(1, balance(id));
    }

    @Test
    void aFailureAfterTheCloseIsFoundBehindAPoolThatHidesItsDriver() throws Exception {
        assumeTrue(SERVER.isPostgresql());
        try (DruidDataSource pool = (DruidDataSource) Pools.druid(SERVER)) {
            pool.init();
            pool.unwrap(WallFilter.class).getConfig().setWrapAllow(false);
            var hidden = new SpringTransactions(STORE, new JdbcTransactionManager(pool), pool);
            assertCode("HF_ETRANSACTION", () -> hidden.run(id, transaction -> {
                assertFalse(transaction.connection().isWrapperFor(BaseConnection.class));
                beforeCompletion(() -> failQuietly(transaction.connection()));
                return pay(pool);
            }));
            hidden.run(id, transaction -> pay(pool));
        }
        assertEquals(1, balance(id));
    }

    @Test
    void aPeriodOfAPlainOnceIsNoSuccess() throws Exception {
        Option every = Option.every("360d");
        STORE.once(id, grant -> "elsewhere", every);
        assertCode("HF_MISMATCH", () -> transactions.once(id, Codec.TEXT, transaction -> pay(POOL), every));
        assertCode("HF_MISMATCH", () -> transactions.once(id, Codec.TEXT, transaction -> pay(POOL), every));
        assertEquals(0, balance(id));
    }

    @Test
    void aBatchOfMyBatisCommitsWithTheMark() throws Exception {
        var batch = new SqlSessionTemplate(new SpringMyBatis(POOL).factory, ExecutorType.BATCH);
        SpringMyBatis.Mapper mapper = batch.getMapper(SpringMyBatis.Mapper.class);
        String limit = "limit_" + id.replace("-", "");
        outside("ALTER TABLE account ADD CONSTRAINT " + limit + " CHECK (id <> '" + id + "' OR balance < 5)");
        assertThrows(RuntimeException.class, () -> transactions.once(id, Codec.TEXT, transaction -> {
            mapper.setBalance(id, 5);
            return "too much";
        }));
        assertEquals("paid", transactions.once(id, Codec.TEXT, transaction -> {
            mapper.setBalance(id, 1);
            return "paid";
        }));
        assertEquals(1, balance(id));
    }
}
