// SPDX-License-Identifier: MIT
package bank;

import static org.assertj.core.api.Assertions.assertThatThrownBy;

import holdfast.Grant;
import holdfast.JdbcTransactions;
import holdfast.SpringGuards;
import holdfast.Store;
import javax.sql.DataSource;
import org.junit.jupiter.api.Test;
import org.springframework.boot.SpringApplication;
import org.springframework.boot.autoconfigure.EnableAutoConfiguration;
import org.springframework.jdbc.datasource.DataSourceUtils;
import org.springframework.jdbc.datasource.DriverManagerDataSource;
import org.springframework.jdbc.support.JdbcTransactionManager;
import org.springframework.orm.jpa.JpaTransactionManager;
import org.springframework.orm.jpa.LocalContainerEntityManagerFactoryBean;
import org.springframework.orm.jpa.persistenceunit.PersistenceManagedTypes;
import org.springframework.orm.jpa.vendor.HibernateJpaVendorAdapter;
import org.springframework.transaction.PlatformTransactionManager;
import org.springframework.transaction.support.TransactionTemplate;

/** Spring 6.1 and Hibernate 6.5 fail with a message that names the remedy. */
class OutdatedTest {
    private final DataSource database = new DriverManagerDataSource(System.getenv("SPRING_DATASOURCE_URL"));

    @EnableAutoConfiguration
    static class Application {}

    @Test
    void theStarterDoesNotStart() {
        assertThatThrownBy(() -> SpringApplication.run(Application.class, "--holdfast.url=memory:"))
                .hasStackTraceContaining("upgrade your framework version");
    }

    @Test
    void theClientRefusesSpring() {
        assertThatThrownBy(() -> lockIn(new JdbcTransactionManager(database))).hasMessageContaining("use Spring 6.2.5");
    }

    @Test
    void theClientRefusesHibernate() {
        var factory = new LocalContainerEntityManagerFactoryBean();
        factory.setDataSource(database);
        factory.setManagedTypes(PersistenceManagedTypes.of());
        factory.setJpaVendorAdapter(new HibernateJpaVendorAdapter());
        factory.afterPropertiesSet();
        var manager = new JpaTransactionManager(factory.getObject());
        assertThatThrownBy(() -> lockIn(manager)).hasMessageContaining("use Hibernate 6.6");
        assertThatThrownBy(() -> guard(manager)).hasMessageContaining("use Hibernate 6.6");
    }

    private void lockIn(PlatformTransactionManager manager) {
        new TransactionTemplate(manager).executeWithoutResult(status -> new SpringGuards(database).lockIn("account:7"));
    }

    private void guard(PlatformTransactionManager manager) throws InterruptedException {
        new JdbcTransactions(database).installGuards();
        try (Store store = Store.open("memory:"); Grant grant = store.lock("account:7")) {
            new TransactionTemplate(manager)
                    .executeWithoutResult(status -> grant.guard(DataSourceUtils.getConnection(database)));
        }
    }
}
