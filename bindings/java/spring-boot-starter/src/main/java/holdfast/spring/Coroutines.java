// SPDX-License-Identifier: MIT
package holdfast.spring;

import holdfast.spring.internal.selfcalls.OwnCalls;
import java.util.Arrays;
import java.util.List;
import org.springframework.core.KotlinDetector;
import org.springframework.util.ReflectionUtils;

/** Finds Kotlin's coroutines, whose calls the search for calls from the same bean cannot follow. */
final class Coroutines {
    static final String REMEDY = "annotate a plain function of another bean, and call it inside "
            + "withContext(Dispatchers.IO), since a call from its own bean takes no lock";

    private Coroutines() {}

    /** Returns a message for each annotated method that the class calls. The receiver may be the bean itself. */
    static List<String> ownCallsIn(Class<?> type) {
        return OwnCalls.in(type, Methods.annotatedIn(type)).stream()
                .map(method -> type.getName() + " has coroutines, and calls its annotated " + method.getName()
                        + "(), which could miss its lock; call it only from another bean")
                .toList();
    }

    static boolean isFlow(Class<?> type) {
        return type.getName().equals("kotlinx.coroutines.flow.Flow");
    }

    /** Spring can adapt this type, but its work goes on after a subscriber's cancellation. */
    static boolean isRunningJob(Class<?> type) {
        return type.getName().equals("kotlinx.coroutines.Deferred");
    }

    static boolean areIn(Class<?> type) {
        return KotlinDetector.isKotlinType(type)
                && Arrays.stream(ReflectionUtils.getAllDeclaredMethods(type))
                        .anyMatch(KotlinDetector::isSuspendingFunction);
    }
}
