// SPDX-License-Identifier: MIT
package bank;

import static bank.Support.applicationOn;
import static bank.Support.assertCode;
import static bank.Support.balanceIn;
import static bank.Support.depositIn;
import static bank.Support.inBackground;
import static bank.Support.inCrowd;
import static bank.Support.newTenant;
import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import com.baomidou.dynamic.datasource.DynamicRoutingDataSource;
import com.baomidou.dynamic.datasource.annotation.DSTransactional;
import com.baomidou.dynamic.datasource.aop.DynamicDataSourceAnnotationAdvisor;
import com.baomidou.dynamic.datasource.aop.DynamicLocalTransactionInterceptor;
import com.baomidou.dynamic.datasource.toolkit.DynamicDataSourceContextHolder;
import com.baomidou.dynamic.datasource.tx.DsPropagation;
import com.baomidou.dynamic.datasource.tx.TransactionContext;
import com.zaxxer.hikari.HikariDataSource;
import holdfast.Store;
import holdfast.spring.Locked;
import holdfast.spring.Once;
import holdfast.spring.TransactionLock;
import java.util.List;
import java.util.concurrent.Callable;
import java.util.concurrent.atomic.AtomicBoolean;
import javax.sql.DataSource;
import org.junit.jupiter.api.Test;
import org.springframework.aop.Advisor;
import org.springframework.beans.factory.config.BeanDefinition;
import org.springframework.boot.test.context.runner.ApplicationContextRunner;
import org.springframework.jdbc.core.JdbcTemplate;
import org.springframework.jdbc.datasource.LazyConnectionDataSourceProxy;
import org.springframework.transaction.support.TransactionSynchronization;

/** The router and the transactions of dynamic-datasource. */
class DynamicDataSourceTest {

    private final String id = Support.newName();
    private final DataSource master = newTenant();
    private final DataSource other = newTenant();
    private final DynamicRoutingDataSource router = new DynamicRoutingDataSource(List.of());

    static class Service {
        @TransactionLock(key = "#key")
        @DSTransactional
        public String locked(String key, Callable<String> work) throws Exception {
            return work.call();
        }

        @DSTransactional(propagation = DsPropagation.REQUIRES_NEW)
        public int audit(DataSource router) {
            return balanceIn(router);
        }

        @DSTransactional
        public String withoutLock(Callable<String> work) throws Exception {
            return work.call();
        }
    }

    static class Unguarded {
        @Locked(key = "#key")
        @Once(key = "#key", keep = "1h")
        @DSTransactional
        public String once(String key, Callable<String> work) throws Exception {
            return work.call();
        }
    }

    private ApplicationContextRunner application(DataSource dataSource) {
        return withAdvice(applicationOn(dataSource))
                .withPropertyValues("holdfast.guards.install=true", "holdfast.guards.targets=master,other")
                .withBean(Service.class);
    }

    private ApplicationContextRunner withAdvice(ApplicationContextRunner application) {
        router.addDataSource("master", master);
        router.addDataSource("other", other);
        var advice = new DynamicLocalTransactionInterceptor(true);
        var advisor = new DynamicDataSourceAnnotationAdvisor(advice, DSTransactional.class);
        return application.withBean(
                Advisor.class, () -> advisor, bean -> bean.setRole(BeanDefinition.ROLE_INFRASTRUCTURE));
    }

    @Test
    void theLockAndTheMarkLieOutsideItsTransactionIfTheGuardsAreOff() {
        var unguarded = withAdvice(Support.APPLICATION).withBean(Unguarded.class);
        unguarded.run(context -> assertThat(context).getFailure().hasMessageContaining("can have no guard"));
        unguarded.withPropertyValues("holdfast.guards.enabled=false").run(context -> {
            Unguarded service = context.getBean(Unguarded.class);
            AtomicBoolean wasLocked = new AtomicBoolean();
            service.once(id, () -> {
                TransactionContext.registerSynchronization(new TransactionSynchronization() {
                    @Override
                    public void afterCommit() {
                        wasLocked.set(context.getBean(Store.class).asLock(id).isLocked());
                    }
                });
                return depositIn(router);
            });
            service.once(id, () -> depositIn(router));
            assertTrue(wasLocked.get());
            assertEquals(1, balanceIn(master));
        });
    }

    @Test
    void aTransactionLockJoinsItsTransactionAndLeavesNoPermission() {
        application(router).withBean(Cashier.class).run(context -> {
            Service service = context.getBean(Service.class);
            Cashier cashier = context.getBean(Cashier.class);
            Support.protect(new JdbcTemplate(master), "wallet", "CONCAT('wallet:', ROW.id)");
            HikariDataSource pool = new HikariDataSource();
            pool.setDataSource(master);
            try (pool) {
                router.addDataSource("master", pool);
                inCrowd(4, () -> service.locked("wallet:1", this::readAndWrite));
                service.withoutLock(() -> {
                    cashier.locked("wallet:1", () -> {
                        service.audit(router);
                        return readAndWrite() + depositInOther();
                    });
                    return inBackground(() -> assertCode("HF_BUSY", () -> cashier.withoutWait("wallet:1", () -> "")))
                            .get()
                            .code();
                });
                Support.assertUnpermitted(() -> service.withoutLock(this::readAndWrite));
            }
            assertEquals(List.of(5, 1), List.of(balanceIn(master), balanceIn(other)));
        });
    }

    private String readAndWrite() {
        return "rows: " + new JdbcTemplate(router).update("UPDATE wallet SET balance = ?", balanceIn(router) + 1);
    }

    private String depositInOther() {
        DynamicDataSourceContextHolder.push("other");
        try {
            return depositIn(router);
        } finally {
            DynamicDataSourceContextHolder.poll();
        }
    }

    @Test
    void aCallInsideItsTransactionIsRefused() {
        application(router).run(context -> {
            Service service = context.getBean(Service.class);
            Teller teller = context.getBean(Teller.class);
            assertCode("HF_ETRANSACTION", () -> service.withoutLock(() -> teller.once(id, () -> depositIn(router))));
            Callable<String> plain = () -> teller.withoutTransaction(id, () -> depositIn(router));
            assertCode("HF_ETRANSACTION", () -> service.withoutLock(plain));
            assertEquals(0, balanceIn(master));
        });
    }

    @Test
    void aPlainLockInsideItsTransactionIsRefused() {
        application(router).run(context -> {
            Service service = context.getBean(Service.class);
            Store store = context.getBean(Store.class);
            Callable<String> work = () -> {
                store.asLock(id).lock();
                store.asLock(id).unlock();
                return "";
            };
            context.getBean(Teller.class).withoutTransaction(id, () -> service.withoutLock(work));
            assertCode("HF_ETRANSACTION", () -> service.withoutLock(work));
            assertCode("HF_ETRANSACTION", () -> service.withoutLock(() -> store.lock(id).period()));
            assertThat(store.holders(id)).isEmpty();
        });
    }

    @Test
    void aLateChoiceOfTheDatabaseIsRefused() {
        DataSource lazy = new LazyConnectionDataSourceProxy(router);
        application(lazy).run(context -> {
            Teller teller = context.getBean(Teller.class);
            assertCode("HF_ETRANSACTION", () -> teller.locked(id, () -> {
                DynamicDataSourceContextHolder.push("other");
                return depositIn(lazy);
            }));
            teller.locked(id, () -> depositIn(lazy));
            DynamicDataSourceContextHolder.clear();
            assertEquals(List.of(0, 1), List.of(balanceIn(master), balanceIn(other)));
        });
    }
}
