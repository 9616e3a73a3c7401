// SPDX-License-Identifier: MIT
package holdfast.spring;

import holdfast.HoldfastException;
import holdfast.Option;
import holdfast.Store;
import holdfast.internal.bridge.Bridge;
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
    private static final String NEEDS_URL = " needs a store; set holdfast.url to a server that all instances share, "
            + "such as redis://cache:6379, to spring.data.redis for the application's own Redis, or to sqlite: for a "
            + "single machine";

    final Store store;
    private final ConfigurableListableBeanFactory beans;
    private final Duration shutdownTimeout;
    private final boolean isLazy;
    private final TlsFiles tlsFiles = new TlsFiles();
    private volatile boolean isRequired;

    StoreOwner(HoldfastProperties properties, ConfigurableListableBeanFactory beans, Environment environment) {
        this.beans = beans;
        shutdownTimeout = properties.getShutdownTimeout();
        isLazy = properties.isLazy();
        isRequired = StringUtils.hasText(properties.getUrl());
        List<Option> options = new ArrayList<>(List.of(Option.watchdog(properties.getWatchdog())));
        if (isLazy || !isRequired) options.add(Option.lazy());
        if (properties.isRequireShared()) options.add(Option.requireShared());
        Option[] all = options.toArray(Option[]::new);
        store = isRequired ? open(properties.getUrl(), environment, all) : Store.open(all);
        Class<?> user = isRequired ? null : StoreDemand.findUser(beans);
        if (user != null) require(user.getName());
    }

    /** Opens the machine's store unless the application has one. Only the agent knows whether a file names it. */
    void require(String user) {
        if (isRequired) return;
        try {
            if (!isLazy || !StringUtils.hasText(System.getenv("HOLDFAST_STORE"))) store.url();
        } catch (HoldfastException e) {
            if (e.code().equals(HoldfastException.HF_EINVALID)) throw new IllegalStateException(user + NEEDS_URL, e);
            if (!isLazy) throw e;
        }
        isRequired = true;
    }

    /** Tells whether the application has named a store, or has a bean that needs one. */
    boolean isRequired() {
        return isRequired;
    }

    /** Tells whether the application has done without the store so far, so that no agent runs. */
    boolean isUnused() {
        return !isRequired && !Bridge.clientOf(store).agents.wasNeeded;
    }

    private Store open(String url, Environment environment, Option[] options) {
        if (!url.strip().equals(ApplicationRedis.PROPERTIES)) return Store.open(url, options);
        try {
            Store opened = Store.open(new ApplicationRedis(beans, environment).url(tlsFiles), options);
            Bridge.clientOf(opened).agents.greeting.thenRun(() -> LOG.info("The locks are kept in " + opened.url()));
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
