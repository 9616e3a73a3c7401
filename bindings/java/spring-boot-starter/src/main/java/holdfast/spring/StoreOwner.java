// SPDX-License-Identifier: MIT
package holdfast.spring;

import holdfast.Option;
import holdfast.SpringLocks;
import holdfast.Store;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.Executor;
import org.apache.commons.logging.Log;
import org.apache.commons.logging.LogFactory;
import org.springframework.beans.factory.BeanNameAware;
import org.springframework.beans.factory.DisposableBean;
import org.springframework.beans.factory.config.ConfigurableListableBeanFactory;
import org.springframework.core.env.Environment;
import org.springframework.scheduling.TaskScheduler;
import org.springframework.util.StringUtils;

/** Opens the store of the properties, and closes it after everything that may run work under its locks. */
final class StoreOwner implements BeanNameAware, DisposableBean {
    private static final Log LOG = LogFactory.getLog(StoreOwner.class);

    final Store store;
    private final ConfigurableListableBeanFactory beans;
    private final Duration shutdownTimeout;
    private final boolean isOptional;
    private final TlsFiles tlsFiles = new TlsFiles();

    StoreOwner(HoldfastProperties properties, ConfigurableListableBeanFactory beans, Environment environment) {
        this.beans = beans;
        shutdownTimeout = properties.getShutdownTimeout();
        boolean hasUrl = StringUtils.hasText(properties.getUrl());
        isOptional = !hasUrl && StoreDemand.isAbsent(beans);
        Option[] options = optionsOf(properties);
        store = hasUrl ? open(properties.getUrl(), environment, options) : Store.open(options);
        if (!hasUrl) SpringLocks.afterConnecting(store, this::warnUnlessShared);
    }

    private Option[] optionsOf(HoldfastProperties properties) {
        List<Option> options = new ArrayList<>(List.of(Option.watchdog(properties.getWatchdog())));
        if (properties.isLazy() || isOptional) options.add(Option.lazy());
        if (properties.isRequireShared()) options.add(Option.requireShared());
        return options.toArray(Option[]::new);
    }

    /** Tells whether the application has done without the store so far, so that no agent runs. */
    boolean isUnused() {
        return isOptional && !SpringLocks.wasUsed(store);
    }

    private void warnUnlessShared() {
        if (store.isShared()) return;
        LOG.warn("holdfast.url is not set, so the locks are kept in " + store.url() + " and exclude no other "
                + "machine; set it to a server that all instances share, such as redis://cache:6379, or set "
                + "holdfast.url=" + ApplicationRedis.PROPERTIES + " for the application's own Redis");
    }

    private Store open(String url, Environment environment, Option[] options) {
        if (!url.strip().equals(ApplicationRedis.PROPERTIES)) return Store.open(url, options);
        try {
            Store opened = Store.open(new ApplicationRedis(beans, environment).url(tlsFiles), options);
            SpringLocks.afterConnecting(opened, () -> LOG.info("The locks are kept in " + opened.url()));
            return opened;
        } catch (RuntimeException e) {
            tlsFiles.delete();
            throw e;
        }
    }

    /** Spring destroys a bean's dependents first. So the executors have interrupted their tasks before the close. */
    @Override
    public void setBeanName(String name) {
        for (Class<?> type : List.of(Executor.class, TaskScheduler.class, Standbys.class)) {
            for (String user : beans.getBeanNamesForType(type, false, false)) beans.registerDependentBean(name, user);
        }
    }

    @Override
    public void destroy() {
        if (!store.close(shutdownTimeout)) {
            LOG.warn("The store was closed before all work had released its locks; they are free after their lease");
        }
        tlsFiles.delete();
    }
}
