// SPDX-License-Identifier: MIT
package ledger;

import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import holdfast.Option;
import holdfast.spring.TransactionLocker;
import java.sql.Connection;
import java.sql.SQLException;
import java.util.List;
import java.util.UUID;
import javax.sql.DataSource;
import ledger.Model.Wallet;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import org.springframework.beans.factory.config.BeanPostProcessor;
import org.springframework.jdbc.datasource.DelegatingDataSource;

/** A lock gives no entity the values of a row from which it may not have come. */
class OriginsTest extends Scenes {
    private static final ThreadLocal<String> TENANT = new ThreadLocal<>();

    /** Each connection gets the schema of the thread's tenant. On MySQL, that is a database. */
    static class Tenants implements BeanPostProcessor {
        @Override
        public Object postProcessAfterInitialization(Object bean, String name) {
            if (!(bean instanceof DataSource pool)) return bean;
            return new DelegatingDataSource(pool) {
                @Override
                public Connection getConnection() throws SQLException {
                    Connection connection = pool.getConnection();
                    if (TENANT.get() == null) return connection;
                    boolean isMysql = connection.getSchema() == null;
                    if (isMysql) connection.setCatalog(TENANT.get());
                    else connection.setSchema(TENANT.get());
                    return connection;
                }
            };
        }
    }

    private static String tenantOf(Connection connection) throws SQLException {
        return connection.getSchema() == null ? connection.getCatalog() : connection.getSchema();
    }

    private Wallet loadNatively(String amount) {
        String sql = "SELECT id, " + amount + " AS amount FROM wallet WHERE id = " + id;
        return (Wallet) entities.createNativeQuery(sql, Wallet.class).getSingleResult();
    }

    @Test
    void theValuesOfANativeQueryAreNotReplaced() {
        assertThatThrownBy(() -> ledger.inTransaction(() -> {
                    loadNatively("amount * 100");
                    lock();
                }))
                .hasMessageContainingAll("Wallet " + id, "native query", "refresh", "lockOnly");
    }

    @Test
    void aNativeQueryOfTheRowItselfPassesAndItsClassCanBeNamed() {
        ledger.inTransaction(() -> {
            Wallet wallet = loadNatively("amount");
            lock();
            rival("UPDATE wallet SET amount = 5 WHERE id = #");
            lock("another:" + id, Option.refresh(Wallet.class));
            assertEquals(5, wallet.amount);
        });
    }

    @Test
    void aSearchPathThatTheServerReportsIsNoticed() {
        String server = ledger.rival.queryForObject("SELECT version()", String.class);
        assumeTrue(server.matches("PostgreSQL (1[89]|[2-9]\\d).*"));
        rival("CREATE SCHEMA other");
        rival("CREATE TABLE other.wallet AS SELECT id, 77 AS amount FROM wallet");
        assertThatThrownBy(() -> ledger.inTransaction(() -> {
                    ledger.jdbc.execute("SET LOCAL search_path = other");
                    entities.find(Wallet.class, id);
                    ledger.jdbc.execute("SET LOCAL search_path = public");
                    lock();
                }))
                .hasMessageContainingAll("another database or schema", "lockOnly");
    }

    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    void anEntityDoesNotGetTheRowOfAnotherTenant(boolean isLockOnly) {
        String mode = "hibernate.connection.handling_mode=DELAYED_ACQUISITION_AND_RELEASE_AFTER_TRANSACTION";
        try (Ledger shared = new Ledger(List.of(Tenants.class), "spring.jpa.properties." + mode)) {
            long wallet = shared.newItems();
            String tenant = "tenant" + UUID.randomUUID().toString().replace("-", "");
            shared.rival.execute("CREATE SCHEMA " + tenant);
            shared.rival.execute("CREATE TABLE " + tenant + ".wallet AS SELECT id, 77 AS amount FROM wallet");
            Runnable request = () -> shared.inView(() -> {
                TENANT.set(tenant);
                Wallet ofTenant = shared.transaction.execute(status -> shared.entities.find(Wallet.class, wallet));
                TENANT.set(shared.rival.execute(OriginsTest::tenantOf));
                Option[] options = isLockOnly ? new Option[] {Option.lockOnly()} : new Option[0];
                var locker = shared.context.getBean(TransactionLocker.class);
                assertEquals(77, locker.lockIn(List.of("report"), () -> ofTenant.amount, options));
            });
            if (isLockOnly) request.run();
            else assertThatThrownBy(request::run).hasMessageContainingAll("another database or schema", "lockOnly");
        } finally {
            TENANT.remove();
        }
    }
}
