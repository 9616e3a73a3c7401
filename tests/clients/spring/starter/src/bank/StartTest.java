// SPDX-License-Identifier: MIT
package bank;

import static bank.Support.APPLICATION;
import static org.assertj.core.api.Assertions.assertThat;

import holdfast.JdbcTransactions;
import holdfast.spring.TransactionLocker;
import java.util.List;
import javax.sql.DataSource;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import org.springframework.boot.test.context.runner.ApplicationContextRunner;
import org.springframework.jdbc.datasource.DriverManagerDataSource;
import org.springframework.jdbc.support.JdbcTransactionManager;

/** What an application must have in order to start, and what it need not have. */
class StartTest {
    record Command(TransactionLocker locker) {}

    private static ApplicationContextRunner on(DataSource database) {
        return APPLICATION
                .withUserConfiguration(Support.WithTransactions.class)
                .withBean(JdbcTransactionManager.class, database);
    }

    @ParameterizedTest
    @ValueSource(classes = {Cashier.class, Teller.class, Command.class})
    void aBeanThatNeedsTheSchemaDoesNotStartWithoutIt(Class<?> bean) {
        DataSource database = Support.newDatabase();
        on(database).run(context -> assertThat(context).hasNotFailed());
        var application = on(database).withUserConfiguration(bean);
        application.run(context -> assertThat(context).getFailure().hasMessageContaining("guards.install=true"));
        new JdbcTransactions(database).installGuards();
        application.run(context -> assertThat(context).hasNotFailed());
    }

    @Test
    void aDatabaseThatIsDownDoesNotStopTheStart() {
        DataSource down = new DriverManagerDataSource("jdbc:none:");
        on(down).withPropertyValues("holdfast.url=")
                .withBean(Cashier.class)
                .run(context -> assertThat(context).hasNotFailed());
    }

    @Test
    void anApplicationWithoutLocksStartsNoAgent() {
        List<ProcessHandle> earlier = ProcessHandle.current().children().toList();
        APPLICATION.withPropertyValues("holdfast.url=").run(context -> {
            assertThat(context).hasNotFailed();
            assertThat(ProcessHandle.current().children()).isSubsetOf(earlier);
        });
    }

    @ParameterizedTest
    @ValueSource(strings = {"holdfast.ulr", "holdfast.guards.instal", "holdfast.strict", "holdfast.check-versions"})
    void anUnknownPropertyIsRefused(String name) {
        APPLICATION.withPropertyValues(name + "=true")
                .run(context -> assertThat(context).getFailure().hasStackTraceContaining(name));
    }
}
