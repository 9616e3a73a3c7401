// SPDX-License-Identifier: MIT
package bank;

import static bank.Support.applicationOn;
import static bank.Support.assertCode;
import static bank.Support.balanceIn;
import static bank.Support.depositIn;
import static bank.Support.newTenant;
import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.api.Assertions.assertEquals;

import holdfast.Grant;
import holdfast.JdbcTransactions;
import holdfast.Store;
import holdfast.ThreadLock;
import javax.sql.DataSource;
import org.apache.shardingsphere.driver.api.yaml.YamlShardingSphereDataSourceFactory;
import org.junit.jupiter.api.Test;
import org.springframework.jdbc.core.JdbcTemplate;
import org.springframework.jdbc.datasource.DataSourceUtils;
import org.springframework.jdbc.datasource.DriverManagerDataSource;

/** ShardingSphere is refused only if a transaction can reach several databases. */
class ShardingTest {
    private final String id = Support.newName();
    private final DriverManagerDataSource first = newTenant();
    private final DriverManagerDataSource second = newTenant();

    private static DataSource sharded(DriverManagerDataSource... databases) throws Exception {
        String pool =
                "  ds%d: {dataSourceClassName: com.zaxxer.hikari.HikariDataSource, jdbcUrl: '%s', username: app}%n";
        StringBuilder yaml = new StringBuilder("dataSources:\n");
        for (int i = 0; i < databases.length; i++) {
            new JdbcTransactions(databases[i]).installGuards();
            // ShardingSphere 5.5.3 fails to start with MariaDB's driver.
            yaml.append(pool.formatted(i, databases[i].getUrl().replace("jdbc:mariadb:", "jdbc:mysql:")));
        }
        String rules = "rules: [!SHARDING {tables: {wallet: {actualDataNodes: 'ds${0..%d}.wallet'}}}]";
        yaml.append(rules.formatted(databases.length - 1));
        return YamlShardingSphereDataSourceFactory.createDataSource(yaml.toString().getBytes(UTF_8));
    }

    @Test
    void twoShardsAreRefused() throws Exception {
        DataSource source = sharded(first, second);
        applicationOn(source).run(context -> assertThat(context)
                .getFailure()
                .hasMessageContainingAll("several databases", "holdfast.guards.enabled=false"));
    }

    @Test
    void twoShardsWorkWithoutGuards() throws Exception {
        DataSource source = sharded(first, second);
        Clerk.withoutGuards(source).run(context -> {
            Clerk clerk = context.getBean(Clerk.class);
            clerk.locked(id, () -> depositIn(source));
            clerk.request(() -> clerk.locked(id, () -> depositIn(source)));
        });
        assertEquals(4, balanceIn(first) + balanceIn(second));
    }

    @Test
    void aTransactionLockNeedsOneDatabase() throws Exception {
        DataSource two = sharded(first, second);
        applicationOn(two).withBean(Cashier.class)
                .run(context -> assertThat(context).getFailure().hasMessageContaining("several databases"));
        DataSource one = sharded(first);
        applicationOn(one).withBean(Cashier.class).run(context -> {
            Cashier cashier = context.getBean(Cashier.class);
            cashier.locked(id, () -> cashier.locked(id, () -> depositIn(one)));
        });
        assertEquals(1, balanceIn(first) + balanceIn(second));
    }

    @Test
    void oneDatabaseWorks() throws Exception {
        DataSource source = sharded(first);
        applicationOn(source).run(context -> {
            for (int i = 0; i < 10; i++) context.getBean(Teller.class).once(id, () -> depositIn(source));
            assertEquals(1, balanceIn(first));
        });
    }

    @Test
    void aGuardJoinsATransaction() throws Exception {
        DataSource source = sharded(first);
        applicationOn(source).run(context -> {
            Teller teller = context.getBean(Teller.class);
            teller.withoutLock(() -> teller.locked(id, () -> depositIn(source)));
            ThreadLock lock = context.getBean(Store.class).asLock(id);
            lock.lock();
            teller.withoutLock(() -> depositIn(source));
            new JdbcTemplate(first).execute("ALTER FUNCTION holdfast_join RENAME TO missing");
            assertCode("HF_ETRANSACTION", () -> teller.withoutLock(() -> depositIn(source)));
            lock.unlock();
            assertEquals(2, balanceIn(first));
        });
    }

    @Test
    void aCaughtRefusalFailsTheCommit() throws Exception {
        DataSource source = sharded(first);
        applicationOn(source).run(context -> {
            Teller teller = context.getBean(Teller.class);
            Grant stale = context.getBean(Store.class).lock(id);
            stale.close();
            teller.locked(id, () -> depositIn(source));
            assertCode("HF_STALE", () -> teller.withoutLock(
                    () -> assertCode("HF_STALE", () -> stale.guard(DataSourceUtils.getConnection(source)))));
        });
    }
}
