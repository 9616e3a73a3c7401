// SPDX-License-Identifier: MIT
package holdfast.spring;

import holdfast.MyBatisCacheBypass;
import holdfast.SpringTransactions;
import holdfast.Store;
import holdfast.integration.HoldfastLockRegistry;
import holdfast.internal.spring.sessions.Sessions;
import holdfast.shedlock.HoldfastLockProvider;
import net.javacrumbs.shedlock.core.LockProvider;
import org.apache.ibatis.session.SqlSessionFactory;
import org.springframework.beans.factory.ObjectProvider;
import org.springframework.beans.factory.SmartInitializingSingleton;
import org.springframework.beans.factory.config.BeanDefinition;
import org.springframework.beans.factory.config.BeanPostProcessor;
import org.springframework.beans.factory.config.ConfigurableListableBeanFactory;
import org.springframework.boot.autoconfigure.AutoConfiguration;
import org.springframework.boot.autoconfigure.condition.ConditionalOnClass;
import org.springframework.boot.autoconfigure.condition.ConditionalOnMissingBean;
import org.springframework.boot.autoconfigure.condition.ConditionalOnSingleCandidate;
import org.springframework.boot.context.properties.EnableConfigurationProperties;
import org.springframework.boot.sql.init.dependency.DependsOnDatabaseInitialization;
import org.springframework.context.annotation.Bean;
import org.springframework.context.annotation.Configuration;
import org.springframework.context.annotation.Import;
import org.springframework.context.annotation.Lazy;
import org.springframework.context.annotation.Role;
import org.springframework.core.Ordered;
import org.springframework.core.env.Environment;
import org.springframework.integration.support.locks.LockRegistry;
import org.springframework.transaction.PlatformTransactionManager;

/**
 * Puts {@link TransactionLock}, {@link Locked} and {@link Once} into effect. It also declares each of these beans,
 * unless the application has its own:
 *
 * <ul>
 *   <li>a {@link Store} from {@link HoldfastProperties}, which is closed after the schedulers
 *   <li>a {@link SpringTransactions} and a {@link TransactionLocker}, if there is one transaction manager or a
 *       primary one
 *   <li>a {@code LockProvider} if ShedLock is present, and a {@code LockRegistry} if Spring Integration is
 *   <li>the health indicator {@code holdfast}, if the actuator is present
 * </ul>
 *
 * <p>If the application has Micrometer, its registries get the metrics, and each annotated call is an observation.
 */
@AutoConfiguration(
        afterName = {
            "org.springframework.boot.autoconfigure.transaction.TransactionAutoConfiguration",
            "org.springframework.boot.autoconfigure.jdbc.DataSourceTransactionManagerAutoConfiguration",
            "org.springframework.boot.autoconfigure.orm.jpa.HibernateJpaAutoConfiguration",
            "org.springframework.boot.jdbc.autoconfigure.DataSourceTransactionManagerAutoConfiguration",
            "org.springframework.boot.hibernate.autoconfigure.HibernateJpaAutoConfiguration"
        })
@EnableConfigurationProperties(HoldfastProperties.class)
@Import({HealthConfiguration.Boot3.class, HealthConfiguration.Boot4.class})
public class HoldfastAutoConfiguration {
    static final String RUNNERS = "holdfastRunners";

    HoldfastAutoConfiguration() {}

    @Bean
    @Role(BeanDefinition.ROLE_INFRASTRUCTURE)
    static Placeholder holdfastPlaceholder() {
        return new Placeholder();
    }

    @Bean
    @Role(BeanDefinition.ROLE_INFRASTRUCTURE)
    static LockPostProcessor holdfastPostProcessor(ConfigurableListableBeanFactory beans, Environment environment) {
        return new LockPostProcessor(beans, Switches.of(environment), Translation.of(environment));
    }

    @Bean
    @Role(BeanDefinition.ROLE_INFRASTRUCTURE)
    static TransactionWatch holdfastTransactionWatch(Environment environment) {
        return new TransactionWatch(Switches.of(environment));
    }

    @Bean
    @Role(BeanDefinition.ROLE_INFRASTRUCTURE)
    static StatelessPostProcessor holdfastStatelessPostProcessor() {
        return new StatelessPostProcessor();
    }

    /** A transaction that begins under a lock gets a guard, even if no annotation names its manager. */
    @Bean
    SmartInitializingSingleton holdfastInstaller(
            ObjectProvider<Databases> databases, ObjectProvider<PlatformTransactionManager> managers) {
        return () -> databases.getObject().installIfAsked(managers);
    }

    @Bean(RUNNERS)
    Runners holdfastRunners(
            Store store,
            ObjectProvider<StoreOwner> owner,
            Databases databases,
            Environment environment,
            TransactionWatch watch,
            ConfigurableListableBeanFactory beans) {
        return new Runners(store, owner.getIfAvailable(), databases, Switches.of(environment), watch.outer, beans);
    }

    @Bean
    Databases holdfastDatabases(
            Store store, HoldfastProperties properties, ObjectProvider<Databases.Migrations> migrations) {
        return new Databases(store, properties.getGuards(), migrations);
    }

    @Bean
    @Lazy
    @DependsOnDatabaseInitialization
    Databases.Migrations holdfastMigrations() {
        return new Databases.Migrations();
    }

    @Bean
    Prefixes holdfastPrefixes(HoldfastProperties properties, ObjectProvider<TenantPrefix> tenants) {
        TenantPrefix none = () -> "";
        return new Prefixes(properties.getPrefix(), tenants.getIfAvailable(() -> none));
    }

    @Bean
    Standbys holdfastStandbys() {
        return new Standbys();
    }

    /** It is lazy, so that an application which only locks never touches its database. */
    @Bean
    @Lazy
    @ConditionalOnMissingBean
    @ConditionalOnSingleCandidate(PlatformTransactionManager.class)
    SpringTransactions holdfastTransactions(Databases databases, PlatformTransactionManager manager) {
        return databases.transactionsOf(manager);
    }

    @Bean
    @Lazy
    @ConditionalOnMissingBean
    @ConditionalOnSingleCandidate(PlatformTransactionManager.class)
    TransactionLocker holdfastTransactionLocker(
            Runners runners, PlatformTransactionManager manager, Prefixes prefixes, Environment environment) {
        return new TransactionLocker(runners.locking(manager), prefixes, Translation.of(environment));
    }

    @Configuration(proxyBeanMethods = false)
    @ConditionalOnMissingBean(Store.class)
    static class StoreConfiguration {
        @Bean
        StoreOwner holdfastStoreOwner(
                HoldfastProperties properties, ConfigurableListableBeanFactory beans, Environment environment) {
            return new StoreOwner(properties, beans, environment);
        }

        @Bean(destroyMethod = "")
        Store holdfastStore(StoreOwner owner) {
            return owner.store;
        }
    }

    @Configuration(proxyBeanMethods = false)
    @ConditionalOnClass(name = {"org.apache.ibatis.session.SqlSessionFactory", "org.mybatis.spring.SqlSessionHolder"})
    static class MyBatisConfiguration {
        /** A bean of the plugin would reach only the factory that Boot makes. */
        @Bean
        static MyBatisPostProcessor holdfastMyBatisPostProcessor() {
            return new MyBatisPostProcessor();
        }
    }

    /** Without an order, its creation would make Spring create the application's advisors too early. */
    static final class MyBatisPostProcessor implements BeanPostProcessor, Ordered {
        @Override
        public Object postProcessAfterInitialization(Object bean, String name) {
            if (bean instanceof SqlSessionFactory factory) MyBatisCacheBypass.install(factory);
            return bean;
        }

        @Override
        public int getOrder() {
            return LOWEST_PRECEDENCE;
        }
    }

    /** It has an order for the same reason. */
    static final class StatelessPostProcessor implements BeanPostProcessor, Ordered {
        @Override
        public Object postProcessAfterInitialization(Object bean, String name) {
            return Sessions.withCacheBypass(bean);
        }

        @Override
        public int getOrder() {
            return LOWEST_PRECEDENCE;
        }
    }

    /** Boot gives each binder its registries, so this needs no order among the auto-configurations. */
    @Configuration(proxyBeanMethods = false)
    @ConditionalOnClass(name = "io.micrometer.core.instrument.binder.MeterBinder")
    static class MicrometerConfiguration {
        @Bean
        ClientMeters holdfastClientMeters() {
            return new ClientMeters();
        }
    }

    @Configuration(proxyBeanMethods = false)
    @ConditionalOnClass(LockProvider.class)
    static class ShedLockConfiguration {
        @Bean
        @ConditionalOnMissingBean(LockProvider.class)
        HoldfastLockProvider holdfastLockProvider(Store store, HoldfastProperties properties) {
            return new HoldfastLockProvider(store, properties.getPrefix());
        }
    }

    @Configuration(proxyBeanMethods = false)
    @ConditionalOnClass(LockRegistry.class)
    static class IntegrationConfiguration {
        @Bean
        @ConditionalOnMissingBean(LockRegistry.class)
        HoldfastLockRegistry holdfastLockRegistry(Store store, HoldfastProperties properties) {
            return new HoldfastLockRegistry(store, properties.getPrefix());
        }
    }
}
