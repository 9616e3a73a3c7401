// SPDX-License-Identifier: MIT
package holdfast.spring;

import holdfast.Option;
import holdfast.Store;
import holdfast.internal.bridge.Bridge;
import holdfast.internal.spring.locks.SpringLocks;
import holdfast.internal.values.Options;
import java.lang.reflect.Method;
import java.lang.reflect.ParameterizedType;
import java.lang.reflect.Type;
import java.util.List;
import java.util.function.Supplier;
import org.apache.commons.logging.Log;
import org.apache.commons.logging.LogFactory;
import org.springframework.beans.factory.ListableBeanFactory;
import org.springframework.core.GenericTypeResolver;
import org.springframework.core.ResolvableType;
import org.springframework.transaction.PlatformTransactionManager;
import org.springframework.util.Assert;
import org.springframework.util.ClassUtils;
import org.springframework.util.function.SingletonSupplier;

/** Chooses the runner of an annotated method. */
final class Runners {
    private static final Log LOG = LogFactory.getLog(Runners.class);

    private final Store store;
    /** Null if the application has declared its own store. */
    private final StoreOwner owner;

    private final SpringLocks locks;
    private final Databases databases;
    private final boolean hasGuards;
    private final OuterTransactions outer;
    private final SingletonSupplier<ResultJson> json;

    Runners(
            Store store,
            StoreOwner owner,
            Databases databases,
            Switches switches,
            OuterTransactions outer,
            ListableBeanFactory beans) {
        this.store = store;
        this.owner = owner;
        locks = SpringLocks.install(Bridge.clientOf(store));
        hasGuards = switches.hasGuards();
        if (!hasGuards) locks.turnGuardsOff();
        this.databases = databases;
        this.outer = outer;
        json = SingletonSupplier.of(
                () -> beans.getBeanProvider(ResultJson.class).getIfAvailable(Runners::jackson));
    }

    /** The advice is null for a method without a transaction. Throws IllegalArgumentException if no runner fits. */
    Runner of(Settings settings, Class<?> targetClass, TransactionAdvice advice) {
        if (advice != null && !hasGuards) WithoutGuards.requirePossible(settings);
        if (owner != null && (advice == null || settings.needsStore())) owner.require(Methods.nameOf(settings.method));
        Type declared = settings.method.getGenericReturnType();
        Type type = settings.isOnce() ? GenericTypeResolver.resolveType(declared, targetClass) : null;
        ResultForm<?> form = type == null ? null : ResultForm.of(type, settings.returnsCopy(), json);
        String problem = type == null ? null : findUnreadable(settings.method, ResolvableType.forType(type));
        if (problem != null) throw new IllegalStateException(problem);
        Runner alone = withForm(settings, form, advice);
        if (settings.isLockOnly() && Methods.isOnlyLocked(settings.method)) return alone;
        boolean requiresNew = advice != null && advice.requiresNew();
        // In a test on H2, the store in memory stands in for the database's locks.
        if (settings.hasTransactionLock() && alone instanceof GuardedRunner) {
            return new TransactionLockRunner(locking(advice.manager()), settings, form, requiresNew, alone);
        }
        return new JoiningRunner(locks, outer, settings, requiresNew, alone);
    }

    AsyncCall.Terms termsOf(Settings settings) {
        if (owner != null) owner.require(Methods.nameOf(settings.method));
        return new AsyncCall.Terms(store, locks, settings);
    }

    LockingManager locking(PlatformTransactionManager manager) {
        Assert.state(hasGuards, WithoutGuards.NO_TRANSACTION_LOCK);
        SpringLocks inMemory = databases.isInMemory(manager) ? locks : null;
        return new LockingManager(
                manager, Databases.dataSourceOf(manager), databases.transactionsOf(manager), outer, inMemory);
    }

    private Runner withForm(Settings settings, ResultForm<?> form, TransactionAdvice advice) {
        if (advice == null) return new PlainRunner(store, locks, settings, form);
        PlatformTransactionManager manager = advice.manager();
        if (databases.isInMemory(manager)) {
            LOG.info(Methods.nameOf(settings.method) + " runs without a guard, since H2 and the store are in memory");
            return new InMemoryRunner(store, locks, settings, form, manager, advice.attribute());
        }
        List<Option> options = hasGuards ? List.of() : List.of(Bridge.option(Options.UNGUARDED, true));
        Supplier<SpringLocks> ofStore = () -> owner == null || owner.isRequired() ? locks : null;
        return new GuardedRunner(databases.transactionsOf(manager), settings, form, advice, options, ofStore);
    }

    /** Returns why no result can be stored, or null. A type argument may have no value, so it only warns. */
    private String findUnreadable(Method method, ResolvableType type) {
        if (!ResultForm.needsJson(type.getType()) || !(json.get() instanceof JacksonJson jackson)) return null;
        for (ResolvableType argument : type.getGenerics()) {
            boolean isKnown = argument.getType() instanceof Class || argument.getType() instanceof ParameterizedType;
            String problem = isKnown ? findUnreadable(method, argument) : null;
            if (problem != null) LOG.warn(problem);
        }
        String reason = jackson.whyUnreadable(type.getType());
        if (reason == null) return null;
        return "@Once on " + Methods.nameOf(method) + " can never read a " + type + " back from JSON; "
                + "return a record or a bean, and let the caller wrap it: " + reason;
    }

    private static ResultJson jackson() {
        ClassLoader loader = Runners.class.getClassLoader();
        if (ClassUtils.isPresent("tools.jackson.databind.json.JsonMapper", loader)) return new Jackson3Json();
        if (ClassUtils.isPresent("com.fasterxml.jackson.databind.json.JsonMapper", loader)) return new Jackson2Json();
        throw new IllegalArgumentException("its result is stored as JSON; add Jackson, or declare a ResultJson bean");
    }
}
