// SPDX-License-Identifier: MIT
package holdfast.spring;

import holdfast.Store;
import java.util.Map;
import org.springframework.beans.factory.ObjectProvider;
import org.springframework.boot.actuate.health.AbstractHealthIndicator;
import org.springframework.boot.actuate.health.Health;
import org.springframework.boot.autoconfigure.condition.ConditionalOnClass;
import org.springframework.boot.autoconfigure.condition.ConditionalOnMissingBean;
import org.springframework.boot.autoconfigure.condition.ConditionalOnProperty;
import org.springframework.context.annotation.Bean;
import org.springframework.context.annotation.Configuration;

/** The health indicator, which is up while the store answers. Boot 4 has moved its types to another package. */
final class HealthConfiguration {
    private static final String BEAN = "holdfastHealthIndicator";
    private static final String ENABLED = "management.health.holdfast.enabled";

    private HealthConfiguration() {}

    /** Asks for the holders of a name, which changes nothing in the store. Throws if the store does not answer. */
    private static Map<String, Object> check(Store store, ObjectProvider<StoreOwner> owner)
            throws InterruptedException {
        if (owner.stream().anyMatch(StoreOwner::isUnused)) return Map.of("store", "not in use");
        store.holders("holdfast/health");
        return Map.of("url", store.url(), "shared", store.isShared());
    }

    @Configuration(proxyBeanMethods = false)
    @ConditionalOnClass(name = "org.springframework.boot.actuate.health.AbstractHealthIndicator")
    @ConditionalOnProperty(name = ENABLED, matchIfMissing = true)
    static class Boot3 {
        @Bean(BEAN)
        @ConditionalOnMissingBean(name = BEAN)
        AbstractHealthIndicator indicator(Store store, ObjectProvider<StoreOwner> owner) {
            return new AbstractHealthIndicator() {
                @Override
                protected void doHealthCheck(Health.Builder health) throws InterruptedException {
                    health.withDetails(check(store, owner)).up();
                }
            };
        }
    }

    @Configuration(proxyBeanMethods = false)
    @ConditionalOnClass(name = "org.springframework.boot.health.contributor.AbstractHealthIndicator")
    @ConditionalOnProperty(name = ENABLED, matchIfMissing = true)
    static class Boot4 {
        @Bean(BEAN)
        @ConditionalOnMissingBean(name = BEAN)
        org.springframework.boot.health.contributor.AbstractHealthIndicator indicator(
                Store store, ObjectProvider<StoreOwner> owner) {
            return new org.springframework.boot.health.contributor.AbstractHealthIndicator() {
                @Override
                protected void doHealthCheck(org.springframework.boot.health.contributor.Health.Builder health)
                        throws InterruptedException {
                    health.withDetails(check(store, owner)).up();
                }
            };
        }
    }
}
