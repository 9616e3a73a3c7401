// SPDX-License-Identifier: MIT
import javax.sql.DataSource;
import org.springframework.jdbc.support.JdbcTransactionManager;
import org.springframework.transaction.PlatformTransactionManager;

/** Spring with a JdbcTemplate. */
final class SpringJdbc extends SpringLibrary {
    private final PlatformTransactionManager manager;

    SpringJdbc(DataSource pool) {
        super(pool);
        manager = new JdbcTransactionManager(pool);
    }

    @Override
    PlatformTransactionManager manager() {
        return manager;
    }

    @Override
    public int read(String id) {
        return jdbc.queryForObject("SELECT balance FROM account WHERE id = ?", Integer.class, id);
    }

    @Override
    public void write(String id, int balance) {
        jdbc.update("UPDATE account SET balance = ? WHERE id = ?", balance, id);
    }
}
