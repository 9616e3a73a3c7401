// SPDX-License-Identifier: MIT
package holdfast.internal.spring.hibernate;

import holdfast.HoldfastException;
import holdfast.internal.spring.sessions.Sessions;
import holdfast.internal.spring.thread.SpringThread;
import java.lang.reflect.InvocationHandler;
import java.lang.reflect.InvocationTargetException;
import java.lang.reflect.Proxy;
import java.util.List;
import org.hibernate.CacheMode;
import org.hibernate.SessionFactory;
import org.hibernate.StatelessSession;
import org.hibernate.engine.spi.SessionFactoryImplementor;
import org.springframework.orm.jpa.hibernate.SessionHolder;
import org.springframework.orm.jpa.hibernate.SpringSessionContext;
import org.springframework.transaction.support.TransactionSynchronizationManager;

/**
 * Makes the {@code StatelessSession} of Spring 7 read past the second-level cache in a guarded transaction. Spring
 * opens that session at its first use, which may follow the lock, and tells nobody.
 */
final class StatelessBypass {
    private StatelessBypass() {}

    /** Returns a stand-in for Spring's shared session, or any other bean as it is. */
    static Object around(Object bean) {
        Class<?> type = bean.getClass();
        if (!(bean instanceof StatelessSession shared) || !Proxy.isProxyClass(type)) return bean;
        InvocationHandler handler = (proxy, method, arguments) -> {
            if (method.getName().equals("equals")) return proxy == arguments[0];
            if (method.getDeclaringClass() != Object.class && Sessions.isGuarded()) bypassCache(shared);
            try {
                return method.invoke(shared, arguments);
            } catch (InvocationTargetException e) {
                throw e.getCause();
            }
        };
        return Proxy.newProxyInstance(type.getClassLoader(), type.getInterfaces(), handler);
    }

    static void afterLock() {
        if (SpringThread.canObserveEnd()) bound().forEach(StatelessBypass::bypassCache);
    }

    /** Refuses a work whose session was opened after the lock, and not through {@link #around}. */
    static void require() {
        if (bound().stream().noneMatch(each -> each.getCacheMode().isGetEnabled())) return;
        String text = "the second-level cache could answer a StatelessSession with values from before the lock; "
                + "call setCacheMode(CacheMode.REFRESH) on it after the lock, or make the shared session a bean";
        throw HoldfastException.of("HF_ETRANSACTION", text);
    }

    /** JPA's manager binds a plain holder, which Spring replaces when it opens a stateless session. */
    private static List<StatelessSession> bound() {
        List<SessionFactory> factories = TransactionSynchronizationManager.getResourceMap().entrySet().stream()
                .filter(each -> each.getValue() instanceof SessionHolder)
                .map(each -> each.getKey() instanceof SessionFactory factory ? factory : null)
                .filter(factory -> factory != null && hasCache(factory))
                .toList();
        return factories.stream()
                .map(SpringSessionContext::currentStatelessSession)
                .toList();
    }

    private static boolean hasCache(SessionFactory factory) {
        return !factory.unwrap(SessionFactoryImplementor.class)
                .getCache()
                .getCacheRegionNames()
                .isEmpty();
    }

    /** The mode stays for the rest of the session, which outlasts its transaction only under open-in-view. */
    private static void bypassCache(StatelessSession session) {
        CacheMode mode = session.getCacheMode();
        if (mode.isGetEnabled()) session.setCacheMode(mode.isPutEnabled() ? CacheMode.REFRESH : CacheMode.IGNORE);
    }
}
