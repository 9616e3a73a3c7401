// SPDX-License-Identifier: MIT
import jakarta.persistence.EntityManager;
import jakarta.persistence.EntityManagerFactory;
import java.util.Map;
import java.util.concurrent.Callable;
import javax.sql.DataSource;
import org.springframework.orm.jpa.EntityManagerHolder;
import org.springframework.orm.jpa.JpaTransactionManager;
import org.springframework.orm.jpa.LocalContainerEntityManagerFactoryBean;
import org.springframework.orm.jpa.SharedEntityManagerCreator;
import org.springframework.orm.jpa.persistenceunit.PersistenceManagedTypes;
import org.springframework.orm.jpa.vendor.HibernateJpaVendorAdapter;
import org.springframework.transaction.PlatformTransactionManager;
import org.springframework.transaction.support.TransactionSynchronizationManager;
import org.springframework.util.ClassUtils;
import org.springframework.util.ReflectionUtils;

/** Spring with Hibernate, with or without open-in-view. */
final class SpringJpa extends SpringLibrary {
    final EntityManager entities;
    private final EntityManagerFactory factory;
    private final PlatformTransactionManager manager;
    private final boolean isOpenInView;

    SpringJpa(DataSource pool, boolean isOpenInView) {
        this(pool, isOpenInView, Map.of(), Account.class.getName());
    }

    SpringJpa(DataSource pool, boolean isOpenInView, Map<String, String> properties, String... entityClasses) {
        super(pool);
        this.isOpenInView = isOpenInView;
        var bean = new LocalContainerEntityManagerFactoryBean();
        bean.setDataSource(pool);
        bean.setJpaVendorAdapter(new HibernateJpaVendorAdapter());
        bean.setJpaPropertyMap(properties);
        bean.setManagedTypes(PersistenceManagedTypes.of(entityClasses));
        bean.afterPropertiesSet();
        factory = bean.getObject();
        install(factory);
        entities = SharedEntityManagerCreator.createSharedEntityManager(factory);
        manager = new JpaTransactionManager(factory);
    }

    /** This class is also compiled with releases that need no such call. */
    private static void install(EntityManagerFactory factory) {
        if (!ClassUtils.isPresent("holdfast.SpringEntities", null)) return;
        Class<?> type = ClassUtils.resolveClassName("holdfast.SpringEntities", null);
        ReflectionUtils.invokeMethod(ClassUtils.getMethod(type, "install", EntityManagerFactory.class), null, factory);
    }

    @Override
    PlatformTransactionManager manager() {
        return manager;
    }

    /** Under open-in-view, it does what Spring's OpenEntityManagerInViewInterceptor does. */
    @Override
    public <T> T inRequest(Callable<T> request) throws Exception {
        if (!isOpenInView) return request.call();
        try (EntityManager ofRequest = factory.createEntityManager()) {
            TransactionSynchronizationManager.bindResource(factory, new EntityManagerHolder(ofRequest));
            return request.call();
        } finally {
            TransactionSynchronizationManager.unbindResource(factory);
        }
    }

    @Override
    public int read(String id) {
        return entities.find(Account.class, id).balance;
    }

    @Override
    public void write(String id, int balance) {
        entities.find(Account.class, id).balance = balance;
    }
}
