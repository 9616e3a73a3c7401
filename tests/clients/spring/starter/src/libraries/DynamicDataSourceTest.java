// SPDX-License-Identifier: MIT
package bank;

import static bank.Support.applicationOn;
import static bank.Support.assertCode;
import static bank.Support.balanceIn;
import static bank.Support.depositIn;
import static bank.Support.newTenant;
import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import com.baomidou.dynamic.datasource.DynamicRoutingDataSource;
import com.baomidou.dynamic.datasource.annotation.DSTransactional;
import com.baomidou.dynamic.datasource.aop.DynamicDataSourceAnnotationAdvisor;
import com.baomidou.dynamic.datasource.aop.DynamicLocalTransactionInterceptor;
import com.baomidou.dynamic.datasource.toolkit.DynamicDataSourceContextHolder;
import com.baomidou.dynamic.datasource.tx.TransactionContext;
import holdfast.Store;
import holdfast.spring.Locked;
import holdfast.spring.Once;
import java.util.List;
import java.util.concurrent.Callable;
import java.util.concurrent.atomic.AtomicBoolean;
import javax.sql.DataSource;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.ExtendWith;
import org.springframework.aop.Advisor;
import org.springframework.beans.factory.config.BeanDefinition;
import org.springframework.boot.test.context.runner.ApplicationContextRunner;
import org.springframework.boot.test.system.CapturedOutput;
import org.springframework.boot.test.system.OutputCaptureExtension;
import org.springframework.jdbc.datasource.LazyConnectionDataSourceProxy;
import org.springframework.transaction.support.TransactionSynchronization;

/** The router and the transactions of dynamic-datasource. */
@ExtendWith(OutputCaptureExtension.class)
class DynamicDataSourceTest {
    private final String id = Support.newName();
    private final DataSource master = newTenant();
    private final DataSource other = newTenant();
    private final DynamicRoutingDataSource router = new DynamicRoutingDataSource(List.of());

    static class Service {
        @Locked(key = "#key")
        @Once(key = "#key")
        @DSTransactional
        public String once(String key, Callable<String> work) throws Exception {
            return work.call();
        }

        @DSTransactional
        public String withoutLock(Callable<String> work) throws Exception {
            return work.call();
        }
    }

    private ApplicationContextRunner application(DataSource dataSource) {
        router.addDataSource("master", master);
        router.addDataSource("other", other);
        var advice = new DynamicLocalTransactionInterceptor(true);
        var advisor = new DynamicDataSourceAnnotationAdvisor(advice, DSTransactional.class);
        return applicationOn(dataSource)
                .withPropertyValues("holdfast.guards.install=true", "holdfast.guards.targets=master,other")
                .withBean(Advisor.class, () -> advisor, bean -> bean.setRole(BeanDefinition.ROLE_INFRASTRUCTURE))
                .withBean(Service.class);
    }

    @Test
    void theLockAndTheMarkLieOutsideItsTransaction() {
        application(router).run(context -> {
            Service service = context.getBean(Service.class);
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
    void aCallInsideItsTransactionIsReported(CapturedOutput output) {
        application(router).run(context -> {
            Service service = context.getBean(Service.class);
            Teller teller = context.getBean(Teller.class);
            assertCode("HF_ETRANSACTION", () -> service.withoutLock(() -> teller.once(id, () -> depositIn(router))));
            service.withoutLock(() -> teller.withoutTransaction(id, () -> depositIn(router)));
            assertThat(output).containsOnlyOnce("withoutTransaction() was called inside @DSTransactional");
            assertEquals(1, balanceIn(master));
        });
    }

    @Test
    void strictModeMarksNothingInsideItsTransaction() {
        application(router).withPropertyValues("holdfast.strict=true").run(context -> {
            Service service = context.getBean(Service.class);
            assertCode("HF_ETRANSACTION", () -> service.withoutLock(() -> service.once(id, () -> "undone")));
            assertEquals("paid", service.once(id, () -> depositIn(router)));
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
