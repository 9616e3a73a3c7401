// SPDX-License-Identifier: MIT
package holdfast.spring;

import java.lang.reflect.Method;
import java.util.Arrays;
import java.util.List;
import java.util.Set;
import org.springframework.core.KotlinDetector;
import org.springframework.util.ReflectionUtils;

/** Warns of Kotlin's ways to run work outside its lock. It sees only signatures, so it refuses nothing. */
final class Coroutines {
    static final String REMEDY = "annotate a plain function of another bean, and call it inside "
            + "withContext(Dispatchers.IO), since a call from its own bean takes no lock";

    private static final Set<String> DEFERRED = Set.of(
            "kotlin.sequences.Sequence",
            "kotlinx.coroutines.Job",
            "kotlinx.coroutines.channels.ReceiveChannel",
            "kotlinx.coroutines.flow.Flow");

    private Coroutines() {}

    static void check(Class<?> type, List<Method> annotated, Mistakes mistakes) {
        for (Method method : annotated) {
            if (!Methods.extendsAny(method.getReturnType(), DEFERRED)) continue;
            mistakes.warn(Methods.nameOf(method) + " returns a "
                    + method.getReturnType().getSimpleName()
                    + ", whose work runs after the release; finish the work before the return, or " + REMEDY);
        }
        if (mistakes.checksSelfCalls && hasCoroutines(type)) {
            mistakes.warn(type.getName() + " has both coroutines and methods with Holdfast's annotations. If a "
                    + "coroutine calls one of them, it can lose updates unnoticed; " + REMEDY);
        }
    }

    private static boolean hasCoroutines(Class<?> type) {
        return KotlinDetector.isKotlinType(type)
                && Arrays.stream(ReflectionUtils.getAllDeclaredMethods(type))
                        .anyMatch(KotlinDetector::isSuspendingFunction);
    }
}
