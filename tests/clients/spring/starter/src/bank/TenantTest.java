// SPDX-License-Identifier: MIT
package bank;

import static bank.Support.applicationOn;
import static bank.Support.assertCode;
import static bank.Support.await;
import static bank.Support.balanceIn;
import static bank.Support.depositIn;
import static bank.Support.newTenant;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.junit.jupiter.api.Assertions.assertEquals;

import holdfast.Store;
import holdfast.ThreadLock;
import jakarta.persistence.EntityManager;
import java.util.List;
import java.util.Map;
import java.util.concurrent.Callable;
import javax.sql.DataSource;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.springframework.boot.test.context.runner.ApplicationContextRunner;
import org.springframework.jdbc.core.JdbcTemplate;
import org.springframework.jdbc.datasource.LazyConnectionDataSourceProxy;
import org.springframework.jdbc.datasource.lookup.AbstractRoutingDataSource;

/** A database for each tenant, behind a routing data source and Spring's lazy proxy. */
class TenantTest {
    private static final ThreadLocal<String> TENANT = new ThreadLocal<>();
    private static final DataSource A = newTenant();
    private static final DataSource B = newTenant();

    private final String id = Support.newName();
    private final DataSource routing = routing();
    private final ApplicationContextRunner application =
            applicationOn(routing).withPropertyValues("holdfast.guards.install=true", "holdfast.guards.targets=*");

    private static DataSource routing() {
        AbstractRoutingDataSource router = new AbstractRoutingDataSource() {
            @Override
            protected Object determineCurrentLookupKey() {
                return TENANT.get();
            }
        };
        router.setDefaultTargetDataSource(A);
        router.setTargetDataSources(Map.of("b", B));
        router.afterPropertiesSet();
        return new LazyConnectionDataSourceProxy(router);
    }

    private static String forB(Callable<String> work) throws Exception {
        TENANT.set("b");
        try {
            return work.call();
        } finally {
            TENANT.remove();
        }
    }

    private String depositForB() throws Exception {
        return forB(() -> depositIn(routing));
    }

    @Test
    void aDepositReachesItsTenantOrIsRefused() {
        application.run(context -> {
            Teller teller = context.getBean(Teller.class);
            int before = balanceIn(B);
            teller.withoutLock(this::depositForB);
            ThreadLock around = context.getBean(Store.class).asLock(id);
            around.lock();
            assertCode("HF_ETRANSACTION", () -> teller.atReadCommitted(this::depositForB));
            forB(() -> teller.withoutLock(() -> depositIn(routing)));
            around.unlock();
            forB(() -> teller.locked(id, () -> depositIn(routing)));
            assertCode("HF_ETRANSACTION", () -> teller.locked(id, this::depositForB));
            Callable<String> inner = () -> teller.locked("inner" + id, this::depositForB);
            assertCode("HF_ETRANSACTION", () -> teller.retryingAtReadCommitted(id, inner));
            assertCode("HF_ETRANSACTION", () -> teller.locked(id, () -> assertThatThrownBy(this::depositForB)));
            Callable<String> transaction = () -> teller.withoutLock(this::depositForB);
            assertCode("HF_ETRANSACTION", () -> teller.withoutTransaction(id, transaction));
            assertEquals(List.of(0, before + 3), List.of(balanceIn(A), balanceIn(B)));
        });
    }

    @Test
    @Tag("slow")
    void jpaReachesItsTenantOrIsRefused() {
        new ApplicationContextRunner()
                .withUserConfiguration(Bank.class)
                .withBean(DataSource.class, () -> routing)
                .withPropertyValues("holdfast.url=memory:", "holdfast.guards.install=true", "holdfast.guards.targets=*")
                .run(context -> {
                    Teller teller = context.getBean(Teller.class);
                    EntityManager entities = context.getBean(EntityManager.class);
                    String update = "UPDATE wallet SET balance = balance + 1";
                    Callable<String> deposit = () -> "rows: " + entities.createNativeQuery(update).executeUpdate();
                    teller.withoutLock(() -> forB(deposit));
                    forB(() -> teller.locked(id, deposit));
                    assertCode("HF_ETRANSACTION", () -> teller.locked(id, () -> forB(deposit)));
                    assertEquals(0, balanceIn(A));
                });
    }

    @Test
    void ordinaryCallsPruneTheirTenant() {
        application.run(context -> {
            Teller teller = context.getBean(Teller.class);
            forB(() -> teller.once(id, () -> "done"));
            JdbcTemplate jdbc = new JdbcTemplate(B);
            assertEquals(1, jdbc.update("UPDATE holdfast_done SET expires_at = '2001-01-01'"));
            await(() -> {
                forB(() -> teller.once(Support.newName(), () -> "done"));
                return jdbc.queryForList("SELECT 1 FROM holdfast_done WHERE expires_at < '2002-01-01'").isEmpty();
            });
        });
    }

    @Test
    void aMisspeltTargetIsRefused() {
        application.withPropertyValues("holdfast.guards.targets=c")
                .run(context -> assertThat(context).getFailure().hasMessageContaining("has [b, default]"));
    }
}
