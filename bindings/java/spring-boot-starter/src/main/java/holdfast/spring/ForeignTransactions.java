// SPDX-License-Identifier: MIT
package holdfast.spring;

import java.lang.reflect.Method;
import java.sql.Connection;
import java.sql.SQLException;
import java.util.regex.Pattern;
import javax.sql.DataSource;
import org.springframework.aop.Advisor;
import org.springframework.aop.aspectj.AbstractAspectJAdvice;
import org.springframework.transaction.CannotCreateTransactionException;
import org.springframework.transaction.support.TransactionSynchronization;
import org.springframework.transaction.support.TransactionSynchronizationManager;
import org.springframework.util.ClassUtils;
import org.springframework.util.ReflectionUtils;

/** The transactions that other libraries begin without Spring's manager, as dynamic-datasource does. */
final class ForeignTransactions {
    private static final Pattern ADVICE = Pattern.compile(".*Transaction(al)?(Interceptor|Advisor|Advice|Aspect)");
    private static final Method CURRENT_ID = findCurrentId();

    private ForeignTransactions() {}

    /** Such advice has no common type, so only its name tells. */
    static boolean isAdvice(Advisor advisor) {
        Class<?> type = advisor.getAdvice() instanceof AbstractAspectJAdvice aspect
                ? aspect.getAspectJAdviceMethod().getDeclaringClass()
                : advisor.getAdvice().getClass();
        return ADVICE.matcher(type.getSimpleName()).matches();
    }

    /** Throws IllegalArgumentException if the method begins a transaction that can have neither a guard nor a mark. */
    static void requireNoneOn(Method method) {
        if (!Methods.has(method, "com.baomidou.dynamic.datasource.annotation.DSTransactional")) return;
        throw new IllegalArgumentException("@DSTransactional can have no guard and no mark; use @TransactionLock or "
                + "Spring's @Transactional, or give up the guards with holdfast.guards.enabled=false");
    }

    /** Tells whether the thread is inside {@code @DSTransactional}. */
    static boolean isOpen() {
        return CURRENT_ID != null && ReflectionUtils.invokeMethod(CURRENT_ID, null) != null;
    }

    /** Like {@link #isOpen}, but false if Spring has a transaction too. */
    static boolean isOpenAlone() {
        return isOpen() && !TransactionSynchronizationManager.isActualTransactionActive();
    }

    /** Adds a callback to the open transaction. Older versions of the library have no callbacks. */
    static void register(TransactionSynchronization callback) {
        Method register = ClassUtils.getStaticMethod(
                CURRENT_ID.getDeclaringClass(), "registerSynchronization", TransactionSynchronization.class);
        if (register != null) ReflectionUtils.invokeMethod(register, null, callback);
    }

    /** Returns the open transaction's connection to the current database of this router. */
    static Borrowed borrow(DataSource router) {
        try {
            return new Borrowed(router.getConnection());
        } catch (SQLException e) {
            throw new CannotCreateTransactionException("cannot connect to the database: " + e.getMessage(), e);
        }
    }

    /** A transaction's connection ignores the close, which matters only for a data source that takes no part in it. */
    record Borrowed(Connection connection) implements AutoCloseable {
        @Override
        public void close() {
            try {
                connection.close();
            } catch (SQLException e) {
                // The pool drops a broken connection.
            }
        }
    }

    private static Method findCurrentId() {
        String name = "com.baomidou.dynamic.datasource.tx.TransactionContext";
        ClassLoader loader = ForeignTransactions.class.getClassLoader();
        if (!ClassUtils.isPresent(name, loader)) return null;
        return ClassUtils.getMethod(ClassUtils.resolveClassName(name, loader), "getXID");
    }
}
