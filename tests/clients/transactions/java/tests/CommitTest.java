// SPDX-License-Identifier: MIT
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertSame;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static org.junit.jupiter.api.Assumptions.assumeFalse;
import static org.springframework.transaction.support.TransactionSynchronization.STATUS_COMMITTED;
import static org.springframework.transaction.support.TransactionSynchronization.STATUS_ROLLED_BACK;
import static org.springframework.transaction.support.TransactionSynchronizationManager.registerSynchronization;

import com.alibaba.druid.pool.DruidDataSource;
import com.alibaba.druid.wall.WallFilter;
import com.zaxxer.hikari.HikariDataSource;
import holdfast.Codec;
import holdfast.JdbcTransactions;
import holdfast.Option;
import holdfast.SpringTransactions;
import holdfast.Transaction;
import holdfast.Transactions;
import holdfast.internal.bridge.Bridge;
import java.sql.Connection;
import java.sql.SQLException;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.function.Consumer;
import java.util.stream.Stream;
import javax.sql.DataSource;
import org.hibernate.engine.spi.SessionImplementor;
import org.hibernate.engine.spi.TransactionCompletionCallbacks.BeforeCompletionCallback;
import org.hibernate.resource.transaction.spi.TransactionObserver;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.Named;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.MethodSource;
import org.springframework.dao.DataAccessException;
import org.springframework.jdbc.core.JdbcTemplate;
import org.springframework.jdbc.datasource.LazyConnectionDataSourceProxy;
import org.springframework.jdbc.support.JdbcTransactionManager;
import org.springframework.transaction.TransactionDefinition;
import org.springframework.transaction.support.DefaultTransactionStatus;
import org.springframework.transaction.support.TransactionSynchronization;
import org.springframework.transaction.support.TransactionTemplate;

/** Each place in which an application can send a statement between its work and the commit. */
class CommitTest extends Bank {
    /** It has one connection, so each step meets what the one before has left there. */
    private static final HikariDataSource SINGLE = singlePool();
    private static final SpringJdbc JDBC = new SpringJdbc(SINGLE);
    private static final SpringJpa JPA = new SpringJpa(SINGLE, false);
    private static final SpringJpa RELEASING = new SpringJpa(SINGLE, false,
            Map.of("hibernate.connection.handling_mode", "DELAYED_ACQUISITION_AND_RELEASE_AFTER_TRANSACTION"),
            Account.class.getName());

    /** What Spring has told the application's callbacks. */
    private final List<Object> events = new ArrayList<>();

    record Place(SpringTransactions transactions, Consumer<Runnable> hook) {}

    private record Observer(Runnable action) implements TransactionObserver {
        @Override
        public void afterBegin() {}

        @Override
        public void beforeCompletion() {
            action.run();
        }

        @Override
        public void afterCompletion(boolean successful, boolean delayed) {}
    }

    static Stream<Named<Place>> places() {
        return Stream.of(
                Named.of("Spring", new Place(of(JDBC), CommitTest::inSpring)),
                Named.of("Spring with JPA", new Place(of(JPA), CommitTest::inSpring)),
                Named.of("Hibernate", new Place(of(JPA), action -> inHibernate(JPA, action))),
                Named.of("a releasing session", new Place(of(RELEASING), action -> inHibernate(RELEASING, action))),
                Named.of("a late observer", new Place(of(JPA), CommitTest::inLateObserver)),
                Named.of("a manager", inManager()),
                Named.of("a wrapper", inWrapper()));
    }

    @AfterAll
    static void closePool() {
        SINGLE.close();
    }

    private static SpringTransactions of(SpringLibrary library) {
        return new SpringTransactions(STORE, library.manager(), library.pool);
    }

    private static void inSpring(Runnable action) {
        registerSynchronization(new TransactionSynchronization() {
            @Override
            public void beforeCompletion() {
                action.run();
            }
        });
    }

    private static void inHibernate(SpringJpa jpa, Runnable action) {
        BeforeCompletionCallback callback = session -> action.run();
        jpa.entities.unwrap(SessionImplementor.class).getTransactionCompletionCallbacks().registerCallback(callback);
    }

    private static void inLateObserver(Runnable action) {
        var coordinator = JPA.entities.unwrap(SessionImplementor.class).getTransactionCoordinator();
        inHibernate(JPA, () -> coordinator.addObserver(new Observer(action)));
    }

    private static Place inManager() {
        List<Runnable> actions = new ArrayList<>();
        var manager = new JdbcTransactionManager(SINGLE) {
            @Override
            protected void doCommit(DefaultTransactionStatus status) {
                actions.remove(0).run();
                super.doCommit(status);
            }
        };
        return new Place(new SpringTransactions(STORE, manager, SINGLE), actions::add);
    }

    private static Place inWrapper() {
        List<Runnable> actions = new ArrayList<>();
        DataSource wrapped = CommitHook.wrap(SINGLE, connection -> {
            actions.remove(0).run();
            connection.commit();
        });
        return new Place(of(new SpringJdbc(wrapped)), actions::add);
    }

    private String pay(Transaction transaction) throws SQLException {
        new PlainJdbc.Table(transaction.connection()).send(deposit);
        return "paid";
    }

    private void payWith(Place place, Consumer<Connection> lateStep) throws SQLException {
        place.transactions().once(List.of(id), id, Codec.TEXT, transaction -> {
            recordEvents();
            place.hook().accept(() -> lateStep.accept(transaction.connection()));
            return pay(transaction);
        });
    }

    private void recordEvents() {
        events.clear();
        registerSynchronization(new TransactionSynchronization() {
            @Override
            public void afterCommit() {
                events.add("afterCommit");
            }

            @Override
            public void afterCompletion(int status) {
                events.add(status);
            }
        });
    }

    private static void sendQuietly(Connection connection, String... statements) {
        for (String sql : statements) Call.sendAndIgnoreError(new PlainJdbc.Table(connection), sql);
    }

    private void assertRolledBack(Place place) throws SQLException {
        assertEquals(List.of(STATUS_ROLLED_BACK), events);
        assertEquals(0, balance(id));
        assertNoPermission(SINGLE);
        payWith(place, connection -> sendQuietly(connection, "SELECT 1"));
        assertEquals(List.of("afterCommit", STATUS_COMMITTED), events);
        assertEquals(1, balance(id));
    }

    private static void assertNoPermission(DataSource pool) {
        if (SERVER.isPostgresql()) return;
        assertTrue(new JdbcTemplate(pool).queryForObject("SELECT @holdfast_passed IS NULL", Boolean.class));
    }

    @ParameterizedTest
    @MethodSource("places")
    void aLateRollbackIsNoSuccess(Place place) throws Exception {
        assertCode("HF_ETRANSACTION", () -> payWith(place, late -> sendQuietly(late, "ROLLBACK", "SELECT 1")));
        assertRolledBack(place);
    }

    @ParameterizedTest
    @MethodSource("places")
    void aHiddenFailureIsNoSuccess(Place place) throws Exception {
        Consumer<Connection> fail = SERVER.isPostgresql() ? Bank::failQuietly
                : connection -> loseDeadlock(sql -> sendQuietly(connection, sql));
        assertCode("HF_ETRANSACTION", () -> payWith(place, fail));
        assertRolledBack(place);
    }

    /** The caller's transaction must have written the account. MySQL rolls it back, because it is the smaller one. */
    private void loseDeadlock(Consumer<String> send) {
        String other = "UPDATE account SET balance = balance + 1 WHERE id = '" + newAccount() + "'";
        try (Connection rival = POOL.getConnection()) {
            rival.setAutoCommit(false);
            for (int i = 0; i < 50; i++) sendQuietly(rival, other);
            new Thread(() -> sendQuietly(rival, deposit)).start();
            send.accept(other);
        } catch (SQLException e) {
            throw new AssertionError(e);
        }
    }

    @Test
    void aDeadlockUnderASavepointIsAConflict() {
        assumeFalse(SERVER.isPostgresql());
        TransactionTemplate nested = new TransactionTemplate(JDBC.manager());
        nested.setPropagationBehavior(TransactionDefinition.PROPAGATION_NESTED);
        assertCode("HF_RETRY", () -> of(JDBC).run(id, transaction -> nested.execute(status -> {
            JDBC.send(deposit);
            loseDeadlock(JDBC::send);
            return null;
        })));
    }

    @ParameterizedTest
    @MethodSource("places")
    void aCallbackOfSpringMayLeaveTheTenant(Place place) throws Exception {
        try {
            place.transactions().once(id, Codec.TEXT, transaction -> {
                place.hook().accept(() -> {});
                inSpring(() -> leaveTenant(transaction.connection()));
                return pay(transaction);
            });
        } finally {
            SINGLE.getHikariPoolMXBean().softEvictConnections();
        }
        assertEquals(1, balance(id));
    }

    private static void leaveTenant(Connection connection) {
        try {
            if (SERVER.isPostgresql()) sendQuietly(connection, "SET search_path = ''");
            else connection.setCatalog("information_schema");
        } catch (SQLException e) {
            throw new AssertionError(e);
        }
    }

    @Test
    void knownLibrariesNeedNoConfirmation() throws Exception {
        assumeFalse(SERVER.isPostgresql());
        try (DruidDataSource druid = (DruidDataSource) Pools.druid(SERVER)) {
            druid.setMaxActive(1);
            SpringJdbc lazy = new SpringJdbc(new LazyConnectionDataSourceProxy(SINGLE));
            for (SpringLibrary library : List.of(JDBC, JPA, lazy, new SpringJdbc(druid))) {
                of(library).run(id, this::pay);
                assertTrue(library.jdbc.queryForObject("SELECT @holdfast_answer", String.class).endsWith(":closed"));
            }
        }
    }

    @Test
    void aWrapperInsideThePoolCannotSkipTheCommit() {
        try (HikariDataSource pool = new HikariDataSource()) {
            pool.setDataSource(CommitHook.wrap(POOL, connection -> {}));
            pool.setMaximumPoolSize(1);
            assertCode("HF_ETRANSACTION", () -> new JdbcTransactions(STORE, pool).run(id, this::pay));
        }
        assertEquals(0, balance(id));
    }

    @Test
    void anUnconfirmedCommitIsNotRepeated() {
        try (HikariDataSource pool = singlePool()) {
            var transactions = new JdbcTransactions(STORE, CommitHook.wrap(pool, connection -> {
                connection.commit();
                connection.unwrap(Connection.class).close();
            }));
            var error = assertCode("HF_EINDOUBT", () -> transactions.run(id, this::pay, Option.retries(2)));
            assertTrue(error.getMessage().contains("may or may not have succeeded"));
        }
        assertEquals(1, balance(id));
    }

    @Test
    void aCommitInDoubtHasOnlyTheDriversErrorAsItsCause() {
        SQLException cut = new SQLException("the connection is cut", "08S01");
        DataSource broken = CommitHook.wrap(POOL, connection -> {
            throw cut;
        });
        for (Transactions<?> each : List.of(new JdbcTransactions(STORE, broken), of(new SpringJdbc(broken)))) {
            assertSame(cut, assertCode("HF_EINDOUBT", () -> each.run(id, this::pay)).getCause());
            Option lock = Bridge.lockFirst(List.of(id));
            assertSame(cut, assertCode("HF_EINDOUBT", () -> each.run(List.of(), this::pay, lock)).getCause());
        }
    }

    @Test
    void aFailedFlushLeavesNoPermission() {
        for (SpringJpa jpa : List.of(JPA, RELEASING)) {
            Account duplicate = new Account();
            duplicate.id = id;
            assertThrows(DataAccessException.class, () -> of(jpa).run(id, transaction -> {
                recordEvents();
                jpa.entities.persist(duplicate);
                return pay(transaction);
            }));
            assertEquals(List.of(STATUS_ROLLED_BACK), events);
            assertNoPermission(SINGLE);
        }
        assertEquals(0, balance(id));
    }

    @Test
    void aConnectionThatWouldKeepItsPermissionIsDiscarded() throws Exception {
        assumeFalse(SERVER.isPostgresql());
        try (DruidDataSource pool = (DruidDataSource) Pools.druid(SERVER)) {
            pool.init();
            pool.unwrap(WallFilter.class).getConfig().setSelectIntoAllow(false);
            for (Transactions<?> each : List.of(new JdbcTransactions(STORE, pool), of(new SpringJdbc(pool)))) {
                assertThrows(IllegalStateException.class, () -> each.run(id, transaction -> {
                    throw new IllegalStateException(pay(transaction));
                }));
                assertNoPermission(pool);
            }
        }
        assertEquals(0, balance(id));
    }
}
