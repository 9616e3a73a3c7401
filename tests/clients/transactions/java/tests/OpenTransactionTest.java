// SPDX-License-Identifier: MIT
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertSame;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static org.junit.jupiter.api.Assumptions.assumeFalse;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import com.alibaba.druid.pool.DruidDataSource;
import com.zaxxer.hikari.HikariDataSource;
import holdfast.Codec;
import holdfast.Grant;
import holdfast.HoldfastException;
import holdfast.Jdbc;
import holdfast.JdbcTransactions;
import holdfast.Option;
import holdfast.SpringGuards;
import holdfast.SpringTransactions;
import holdfast.internal.bridge.Bridge;
import java.io.IOException;
import java.sql.Connection;
import java.sql.SQLException;
import java.util.List;
import java.util.concurrent.Callable;
import javax.sql.DataSource;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.function.Executable;
import org.springframework.dao.DataAccessException;
import org.springframework.jdbc.datasource.DataSourceUtils;
import org.springframework.jdbc.support.JdbcTransactionManager;
import org.springframework.transaction.TransactionDefinition;
import org.springframework.transaction.support.TransactionTemplate;

/** The calls for a transaction that is already open: guard, join, onceIn, and the store's once. */
class OpenTransactionTest extends Bank {
    private final SpringJdbc bank = new SpringJdbc(POOL);
    private final SpringGuards guards = new SpringGuards(POOL);

    private String pay() {
        bank.send(deposit);
        return "paid";
    }

    private String pay(Connection connection) throws SQLException {
        new PlainJdbc.Table(connection).send(deposit);
        return "paid";
    }

    private static Connection begin(DataSource pool) throws SQLException {
        Connection connection = pool.getConnection();
        connection.setAutoCommit(false);
        return connection;
    }

    private void rollBackAfter(Callable<String> steps) {
        assertThrows(IOException.class, () -> bank.inTransaction(() -> {
            throw new IOException(steps.call());
        }));
    }

    @Test
    void aGuardClearsTheCacheOfMyBatis() throws Exception {
        SpringMyBatis mybatis = new SpringMyBatis(POOL);
        TransactionTemplate template = new TransactionTemplate(mybatis.manager());
        template.setIsolationLevel(TransactionDefinition.ISOLATION_READ_COMMITTED);
        try (Grant grant = STORE.lock(id)) {
            template.executeWithoutResult(status -> {
                mybatis.read(id);
                outside(deposit);
                grant.guard(DataSourceUtils.getConnection(POOL));
                assertEquals(1, mybatis.read(id));
            });
        }
    }

    @Test
    void aCheckedExceptionIsTheCauseOfTheFailedCommit() {
        IOException failure = new IOException();
        assertSame(failure, assertCode("HF_ETRANSACTION", () -> bank.inTransaction(
                () -> assertThrows(IOException.class, () -> guards.onceIn(id, () -> {
                    throw failure;
                })))).getCause());
    }

    @Test
    void aFailedTransactionDoesNotPassForCommitted() throws Exception {
        assumeTrue(SERVER.isPostgresql());
        Callable<?> ignoreAnError = () -> assertThrows(DataAccessException.class, () -> bank.send("SELECT nothing"));
        assertCode("HF_ETRANSACTION",
                () -> bank.inTransaction(() -> guards.onceIn(id, this::pay) + ignoreAnError.call()));
    }

    @Test
    void onceThatWritesFailsWithItsTransactionAndIsNotRepeated() throws Exception {
        assertCode("HF_ETRANSACTION", () -> bank.inTransaction(
                () -> assertCode("HF_ETRANSACTION", () -> STORE.once(id, grant -> pay(), KEEP))));
        assertCode("HF_ETRANSACTION", () -> new JdbcTransactions(STORE, POOL).run(id + "-other",
                tx -> assertCode("HF_ETRANSACTION", () -> STORE.once(id + 2, grant -> pay(tx.connection()), KEEP))));
        assertCode("HF_RESULT_LOST", () -> STORE.once(id, grant -> "charged again", KEEP));
        assertEquals(0, balance(id));
    }

    @Test
    void aRollbackDoesNotRepeatWorkOutsideTheDatabase() throws Exception {
        rollBackAfter(() -> pay() + STORE.once(id, grant -> "charged " + bank.read(id), KEEP) + pay());
        assertEquals("charged 1", STORE.once(id, grant -> "again", KEEP));
    }

    @Test
    void onceInSaysThatTheWholeTransactionIsLost() throws Exception {
        SQLException conflict = new SQLException("a deadlock", "40001");
        try (Connection connection = begin(POOL)) {
            Jdbc.onceIn(connection, id, () -> pay(connection));
            assertSame(conflict, assertCode("HF_RETRY", () -> Jdbc.onceIn(connection, id + "-second", () -> {
                connection.rollback(); // as MySQL does in a deadlock
                throw conflict;
            })).getCause());
            assertThrows(SQLException.class, () -> pay(connection));
            connection.rollback();
            Jdbc.onceIn(connection, id, () -> pay(connection));
            connection.commit();
        }
        assertEquals(1, balance(id));
    }

    @Test
    void onceInRefusesLoneSurrogates() throws Exception {
        try (Connection connection = begin(POOL)) {
            assertCode("HF_EINVALID", () -> Jdbc.onceIn(connection, id + "\ud800", () -> pay(connection)));
            assertCode("HF_EINVALID", () -> Jdbc.onceIn(connection, id, () -> pay(connection) + "\ud800"));
            connection.commit();
        }
        assertEquals(0, balance(id));
    }

    @Test
    void aResultBeyondThePacketSizeSaysSo() throws Exception {
        assumeFalse(SERVER.isPostgresql());
        String half = "x".repeat(OUTSIDE.queryForObject("SELECT @@max_allowed_packet", Integer.class) / 2);
        try (HikariDataSource pool = Pools.hikari(SERVER); Connection connection = begin(pool)) {
            Executable alone = () -> new JdbcTransactions(pool).once(id, Codec.TEXT, tx -> half);
            Executable joined = () -> Jdbc.onceIn(connection, id, () -> half);
            for (Executable call : List.of(alone, joined)) {
                HoldfastException error = assertThrows(HoldfastException.class, call);
                assertEquals("HF_EINVALID", error.code());
                assertTrue(error.getMessage().contains("max_allowed_packet"), error.getMessage());
            }
        }
    }

    /** Returns a query after which MariaDB refuses savepoints. */
    private static String readOfAria() {
        assumeTrue(OUTSIDE.queryForObject("SELECT VERSION()", String.class).contains("MariaDB"));
        outside("CREATE TABLE IF NOT EXISTS rate (percent INT) ENGINE = Aria");
        return "SELECT * FROM rate";
    }

    @Test
    void eachCallWorksAfterAReadOfAnAriaTable() throws Exception {
        String read = readOfAria();
        try (Connection connection = begin(POOL)) {
            for (int i = 0; i < 2; i++) {
                new PlainJdbc.Table(connection).send(read);
                Jdbc.lockIn(connection, List.of(id), () -> Jdbc.onceIn(connection, id, () -> pay(connection)));
                assertCode("HF_MISMATCH", () -> Jdbc.onceIn(connection, id, this::pay, Option.request(new byte[1])));
                connection.commit();
            }
        }
        bank.inTransaction(() -> {
            guards.join(STORE, id);
            bank.send(read);
            guards.lockIn(id + "-other");
            return guards.onceIn(id + "-second", this::pay);
        });
        assertEquals(2, balance(id));
    }

    @Test
    void onceNoticesWritesAfterAReadOfAnAriaTable() throws Exception {
        String read = readOfAria();
        assertCode("HF_ETRANSACTION", () -> bank.inTransaction(() -> {
            bank.send(read);
            return STORE.once(id, grant -> pay(), KEEP);
        }));
    }

    @Test
    void failedWorkWithoutASavepointCannotCommit() throws Exception {
        String read = readOfAria();
        for (String beginning : List.of("SET autocommit = 0", "BEGIN")) {
            try (HikariDataSource pool = singlePool(); Connection connection = pool.getConnection()) {
                PlainJdbc.Table table = new PlainJdbc.Table(connection);
                table.send(beginning);
                table.send(read);
                assertCode("HF_ETRANSACTION", () -> Jdbc.onceIn(connection, id, () -> {
                    throw new SQLException(pay(connection));
                }));
                table.send("COMMIT");
            }
        }
        assertCode("HF_ETRANSACTION", () -> bank.inTransaction(() -> {
            bank.send(read);
            return assertThrows(IOException.class, () -> Jdbc.onceIn(DataSourceUtils.getConnection(POOL), id, () -> {
                throw new IOException(pay());
            }));
        }));
        assertEquals(0, balance(id));
        assertEquals("again", bank.inTransaction(() -> guards.onceIn(id, () -> "again")));
    }

    @Test
    void aTransactionMayBeBegunBySql() throws Exception {
        try (Grant grant = STORE.lock(id); Connection connection = POOL.getConnection()) {
            new PlainJdbc.Table(connection).send("BEGIN");
            grant.guard(connection);
            Jdbc.onceIn(connection, id, () -> pay(connection));
            new PlainJdbc.Table(connection).send("COMMIT");
        }
        assertEquals(1, balance(id));
    }

    @Test
    void theEndOfALockedTransactionIsNoticedBehindDruidsWall() throws Exception {
        assumeFalse(SERVER.isPostgresql());
        DataSource druid = Pools.druid(SERVER);
        var walled = new SpringTransactions(new JdbcTransactionManager(druid), druid);
        Option lock = Bridge.lockFirst(List.of(id));
        walled.run(List.of(), transaction -> pay(transaction.connection()), lock);
        assertCode("HF_ETRANSACTION", () -> walled.run(List.of(), transaction -> {
            transaction.connection().rollback();
            return pay(transaction.connection());
        }, lock));
        assertEquals(1, balance(id));
    }

    @Test
    void druidsStatisticsDoNotGrow() throws Exception {
        try (DruidDataSource druid = (DruidDataSource) Pools.druid(SERVER)) {
            JdbcTransactions transactions = new JdbcTransactions(STORE, druid);
            for (int i = 0; i < 30; i++) {
                List<String> inner = List.of("inner" + id + i);
                transactions.once(List.of(id), id + i, Codec.TEXT, tx -> Jdbc.lockIn(tx.connection(), inner, () -> ""));
            }
            int texts = druid.getDataSourceStat().getSqlStatMap().size();
            assertTrue(texts > 0 && texts < 30, texts + " texts");
        }
    }

    @Test
    void druidsWallAdmitsAllStatements() throws Exception {
        DataSource druid = Pools.druid(SERVER);
        SpringJdbc walled = new SpringJdbc(druid);
        walled.inTransaction(() -> {
            new SpringGuards(druid).join(STORE, id);
            return new SpringGuards(druid).onceIn(id + "-Größe", () -> pay(DataSourceUtils.getConnection(druid)));
        });
        assertThrows(IOException.class, () -> walled.inTransaction(() -> {
            throw new IOException(STORE.once(id, grant -> "charged", KEEP));
        }));
        assertEquals("charged", STORE.once(id, grant -> "again", KEEP));
        assertEquals(1, balance(id));
    }
}
