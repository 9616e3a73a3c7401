// SPDX-License-Identifier: MIT
package bank;

import holdfast.spring.Locked;
import java.util.concurrent.Callable;
import javax.sql.DataSource;
import org.springframework.boot.test.context.runner.ApplicationContextRunner;
import org.springframework.jdbc.support.JdbcTransactionManager;
import org.springframework.transaction.annotation.Isolation;
import org.springframework.transaction.annotation.Transactional;

/** Like {@link Teller}, with only the annotations that need no routine in the database. */
class Clerk {
    @Locked(key = "#id", waitAtMost = "2m")
    @Transactional
    <T> T locked(String id, Callable<T> work) throws Exception {
        return work.call();
    }

    @Transactional(isolation = Isolation.READ_COMMITTED)
    <T> T request(Callable<T> work) throws Exception {
        return work.call();
    }

    @Transactional(isolation = Isolation.REPEATABLE_READ)
    <T> T inSnapshot(Callable<T> work) throws Exception {
        return work.call();
    }

    static ApplicationContextRunner withoutGuards(DataSource source) {
        return Support.APPLICATION
                .withPropertyValues("holdfast.guards.enabled=false")
                .withUserConfiguration(Support.WithTransactions.class, Clerk.class)
                .withBean(JdbcTransactionManager.class, () -> new JdbcTransactionManager(source));
    }
}
