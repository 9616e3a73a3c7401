// SPDX-License-Identifier: MIT
import holdfast.SpringGuards;
import holdfast.SpringTransactions;
import holdfast.Store;
import holdfast.Transactions;
import java.sql.SQLException;
import java.util.List;
import java.util.concurrent.Callable;
import javax.sql.DataSource;
import org.springframework.jdbc.core.JdbcTemplate;
import org.springframework.transaction.ConfigurableTransactionManager;
import org.springframework.transaction.PlatformTransactionManager;
import org.springframework.transaction.TransactionDefinition;
import org.springframework.transaction.TransactionExecution;
import org.springframework.transaction.TransactionExecutionListener;
import org.springframework.transaction.TransactionStatus;

/** What the libraries under a transaction manager of Spring share. */
abstract class SpringLibrary implements Library, Accounts {
    final DataSource pool;
    final JdbcTemplate jdbc;

    SpringLibrary(DataSource pool) {
        this.pool = pool;
        jdbc = new JdbcTemplate(pool);
    }

    abstract PlatformTransactionManager manager();

    @Override
    public DataSource pool() {
        return pool;
    }

    /** A manager calls its listeners after all callbacks of the transaction. */
    @Override
    public Transactions<?> transactions(Store store, String lateStatement) {
        var manager = (ConfigurableTransactionManager) manager();
        TransactionExecutionListener listener = new TransactionExecutionListener() {
            @Override
            public void beforeCommit(TransactionExecution transaction) {
                Call.sendAndIgnoreError(SpringLibrary.this, lateStatement);
            }
        };
        manager.setTransactionExecutionListeners(lateStatement == null ? List.of() : List.of(listener));
        return new SpringTransactions(store, manager(), pool);
    }

    /** It does what {@code @Transactional(rollbackFor = Exception.class)} does. */
    @Override
    public <T> T inTransaction(Callable<T> body) throws Exception {
        TransactionStatus status = manager().getTransaction(TransactionDefinition.withDefaults());
        T result;
        try {
            result = body.call();
        } catch (Throwable e) {
            manager().rollback(status);
            throw e;
        }
        manager().commit(status);
        return result;
    }

    @Override
    public void peek(Call call) throws SQLException {
        call.peek(this);
    }

    @Override
    public String joined(Store store, Call call) throws Exception {
        SpringGuards guards = new SpringGuards(pool);
        String key = call.get("key");
        return inTransaction(() -> {
            call.peek(this);
            guards.join(store, call.all("name").toArray(String[]::new));
            return key == null ? call.work(this) : guards.onceIn(key, () -> call.work(this), call.markOptions());
        });
    }

    @Override
    public String unguarded(Call call) throws Exception {
        return inTransaction(() -> call.work(this));
    }

    @Override
    public void send(String sql) {
        jdbc.execute(sql);
    }
}
