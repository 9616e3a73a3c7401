// SPDX-License-Identifier: MIT
package holdfast.spring;

import jakarta.persistence.EntityManagerFactory;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import org.springframework.beans.factory.config.BeanPostProcessor;
import org.springframework.boot.context.properties.bind.Binder;
import org.springframework.core.PriorityOrdered;
import org.springframework.core.env.Environment;
import org.springframework.orm.jpa.AbstractEntityManagerFactoryBean;

/** Passes {@code holdfast.check-versions} on to each persistence unit, where the locks look for it. */
final class VersionChecks implements BeanPostProcessor, PriorityOrdered {
    private static final String SETTING = "holdfast.check-versions";

    private final boolean isOn;
    private final Set<String> prepared = ConcurrentHashMap.newKeySet();

    VersionChecks(Environment environment) {
        isOn = Binder.get(environment).bind(SETTING, Boolean.class).orElse(false);
    }

    @Override
    public int getOrder() {
        return LOWEST_PRECEDENCE;
    }

    @Override
    public Object postProcessBeforeInitialization(Object bean, String name) {
        if (isOn && bean instanceof AbstractEntityManagerFactoryBean factory) {
            factory.getJpaPropertyMap().putIfAbsent(SETTING, "true");
            prepared.add(name);
        }
        return bean;
    }

    @Override
    public Object postProcessAfterInitialization(Object bean, String name) {
        if (!isOn || prepared.contains(name) || !(bean instanceof EntityManagerFactory factory)) return bean;
        if (factory.getProperties().containsKey(SETTING)) return bean;
        throw new IllegalStateException(SETTING + " cannot reach the bean " + name + ", which was built by hand; add "
                + SETTING + "=true to the JPA properties of that EntityManagerFactory");
    }
}
