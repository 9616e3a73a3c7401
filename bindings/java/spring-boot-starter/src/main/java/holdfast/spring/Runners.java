// SPDX-License-Identifier: MIT
package holdfast.spring;

import holdfast.SpringLocks;
import holdfast.Store;
import java.lang.reflect.Method;
import java.lang.reflect.Type;
import org.apache.commons.logging.Log;
import org.apache.commons.logging.LogFactory;
import org.springframework.beans.factory.ObjectProvider;
import org.springframework.core.GenericTypeResolver;
import org.springframework.transaction.PlatformTransactionManager;
import org.springframework.util.ClassUtils;
import org.springframework.util.function.SingletonSupplier;

/** Chooses the runner of an annotated method. */
final class Runners {
    private static final Log LOG = LogFactory.getLog(Runners.class);

    private final Store store;
    private final SpringLocks locks;
    private final Databases databases;
    private final Mistakes mistakes;
    private final SingletonSupplier<ResultJson> json;

    Runners(Store store, Databases databases, Mistakes mistakes, ObjectProvider<ResultJson> json) {
        this.store = store;
        locks = SpringLocks.install(store, mistakes.isStrict);
        this.databases = databases;
        this.mistakes = mistakes;
        this.json = SingletonSupplier.of(() -> json.getIfAvailable(Runners::jackson));
    }

    /** The advice is null for a method without a transaction. Throws IllegalArgumentException if no runner fits. */
    Runner of(Settings settings, Class<?> targetClass, TransactionAdvice advice) {
        return new JoiningRunner(locks, mistakes, settings, outsideTransaction(settings, targetClass, advice));
    }

    private Runner outsideTransaction(Settings settings, Class<?> targetClass, TransactionAdvice advice) {
        ResultForm<?> form = settings.isOnce() ? formOf(settings.method, targetClass) : null;
        if (advice == null) return new PlainRunner(store, locks, settings, form);
        PlatformTransactionManager manager = advice.manager();
        if (databases.isInMemory(manager)) {
            LOG.info(Methods.nameOf(settings.method) + " runs without a guard, since H2 and the store are in memory");
            return new InMemoryRunner(store, locks, settings, form, manager, advice.attribute());
        }
        return new GuardedRunner(databases.transactionsOf(manager), settings, form, manager, advice.attribute());
    }

    private ResultForm<?> formOf(Method method, Class<?> targetClass) {
        Type type = GenericTypeResolver.resolveType(method.getGenericReturnType(), targetClass);
        return ResultForm.of(type, json);
    }

    private static ResultJson jackson() {
        ClassLoader loader = Runners.class.getClassLoader();
        if (ClassUtils.isPresent("tools.jackson.databind.json.JsonMapper", loader)) return new Jackson3Json();
        if (ClassUtils.isPresent("com.fasterxml.jackson.databind.json.JsonMapper", loader)) return new Jackson2Json();
        throw new IllegalArgumentException("its result is stored as JSON; add Jackson, or declare a ResultJson bean");
    }
}
