// SPDX-License-Identifier: MIT
package holdfast.spring.internal.selfcalls;

import holdfast.spring.Locked;
import holdfast.spring.Once;
import holdfast.spring.TransactionLock;
import java.lang.reflect.Method;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.stream.Stream;
import org.springframework.core.annotation.AnnotatedElementUtils;
import org.springframework.transaction.TransactionDefinition;
import org.springframework.transaction.interceptor.TransactionAttribute;
import org.springframework.util.StringUtils;

/** What a method gets only through its proxy, as texts that can be compared with what its caller has got. */
final class Needs {
    static final String LOCK = "@Locked:";
    static final String THREAD_LOCK = LOCK + "by hand";
    static final String TRANSACTION_LOCK = "@TransactionLock:";
    static final String MARK = "@Once:";
    static final String REFRESH = "refresh:";
    static final String TRANSACTION = "@Transactional:";
    /** Stands for the transaction of a template, whose manager and rules the code does not show. */
    static final String ANY_TRANSACTION = TRANSACTION + "*";

    /** An exclusive lock gives this too. */
    private static final String SHARED_LOCK = TRANSACTION_LOCK + "shared:";

    private static final String GUARD = LOCK + "guarded";
    private static final String CHECKED_ROLLBACK = TRANSACTION + "rollbackFor";

    private Needs() {}

    /** The attribute is null for a method without a writable transaction. */
    static Set<String> of(Method method, TransactionAttribute transaction) {
        Set<String> needs = givenBy(method, transaction);
        if (method.getExceptionTypes().length == 0) needs.remove(CHECKED_ROLLBACK);
        boolean needsOwn = transaction != null
                && transaction.getPropagationBehavior() == TransactionDefinition.PROPAGATION_REQUIRES_NEW;
        if (needsOwn) needs.add(TRANSACTION + "REQUIRES_NEW");
        return needs;
    }

    /** Returns what the method's callees can rely on, if it was called through the proxy. */
    static Set<String> givenBy(Method method, TransactionAttribute transaction) {
        Set<String> given = new HashSet<>();
        Locked locked = AnnotatedElementUtils.findMergedAnnotation(method, Locked.class);
        Once once = AnnotatedElementUtils.findMergedAnnotation(method, Once.class);
        if (locked != null) List.of(locked.key()).forEach(key -> given.add(LOCK + key));
        if (locked != null && !locked.lockOnly()) given.add(GUARD);
        TransactionLock lock = AnnotatedElementUtils.findMergedAnnotation(method, TransactionLock.class);
        if (lock != null) List.of(lock.key()).forEach(key -> given.add(TRANSACTION_LOCK + key));
        if (lock != null) {
            Stream.of(lock.key(), lock.shared()).flatMap(Stream::of).forEach(key -> given.add(SHARED_LOCK + key));
        }
        if (once != null) addMark(given, once, transaction == null ? "store" : managerOf(transaction));
        if (locked != null) addRefresh(given, locked.refresh());
        if (lock != null) addRefresh(given, lock.refresh());
        if (once != null) addRefresh(given, once.refresh());
        if (transaction != null) {
            given.add(TRANSACTION + managerOf(transaction));
            if (once != null || transaction.rollbackOn(new Exception())) given.add(CHECKED_ROLLBACK);
        }
        return KeyTexts.of(given, method);
    }

    private static void addRefresh(Set<String> given, Class<?>[] classes) {
        for (Class<?> type : classes) given.add(REFRESH + type.getName());
    }

    private static void addMark(Set<String> given, Once once, String home) {
        given.add(MARK + String.join(",", once.key(), home, once.every(), once.offset(), once.zone()));
        if (!once.request().isEmpty()) given.add(MARK + "request=" + once.request());
        if (!once.keep().isEmpty()) given.add(MARK + "keep=" + once.keep());
    }

    private static String managerOf(TransactionAttribute transaction) {
        return StringUtils.hasText(transaction.getQualifier()) ? transaction.getQualifier() : "transactionManager";
    }

    static boolean has(Set<String> needs, String kind) {
        return needs.stream().anyMatch(need -> need.startsWith(kind));
    }

    static boolean hasKey(Set<String> needs) {
        return has(needs, LOCK) || has(needs, TRANSACTION_LOCK) || has(needs, MARK);
    }
}
