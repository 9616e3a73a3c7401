// SPDX-License-Identifier: MIT
package holdfast.spring;

import java.util.Arrays;
import org.springframework.core.KotlinDetector;
import org.springframework.util.ReflectionUtils;

/** Finds Kotlin's coroutines, whose calls the search for calls from the same bean cannot follow. */
final class Coroutines {
    static final String REMEDY = "annotate a plain function of another bean, and call it inside "
            + "withContext(Dispatchers.IO), since a call from its own bean takes no lock";

    static final String PROBLEM =
            " has both coroutines and methods with Holdfast's annotations, so a call could miss its lock; " + REMEDY;

    private Coroutines() {}

    static boolean areIn(Class<?> type) {
        return KotlinDetector.isKotlinType(type)
                && Arrays.stream(ReflectionUtils.getAllDeclaredMethods(type))
                        .anyMatch(KotlinDetector::isSuspendingFunction);
    }
}
