// SPDX-License-Identifier: MIT
package holdfast.spring;

import java.lang.reflect.Method;
import java.util.regex.Pattern;
import org.springframework.aop.Advisor;
import org.springframework.aop.aspectj.AbstractAspectJAdvice;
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

    /** Tells whether the thread is inside {@code @DSTransactional}. */
    static boolean isOpen() {
        return CURRENT_ID != null && ReflectionUtils.invokeMethod(CURRENT_ID, null) != null;
    }

    private static Method findCurrentId() {
        String name = "com.baomidou.dynamic.datasource.tx.TransactionContext";
        ClassLoader loader = ForeignTransactions.class.getClassLoader();
        if (!ClassUtils.isPresent(name, loader)) return null;
        return ClassUtils.getMethod(ClassUtils.resolveClassName(name, loader), "getXID");
    }
}
