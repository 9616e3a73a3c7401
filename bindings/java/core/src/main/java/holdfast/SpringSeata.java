// SPDX-License-Identifier: MIT
package holdfast;

import java.lang.reflect.Method;
import java.util.Objects;
import java.util.stream.Stream;
import org.springframework.util.ReflectionUtils;

/** Warns of a mark inside a global transaction of Seata, which cannot undo what a routine or a store writes. */
final class SpringSeata {
    /** Null without Seata. It has changed its package in version 2.1. */
    private static final Method CURRENT_ID = Stream.of("org.apache.seata", "io.seata")
            .map(root -> Libraries.find(root + ".core.context.RootContext"))
            .filter(Objects::nonNull)
            .findFirst()
            .map(context -> ReflectionUtils.findMethod(context, "getXID"))
            .orElse(null);

    private static final SpringWarnings WARNINGS = new SpringWarnings();

    private SpringSeata() {}

    static void checkMark(String key) {
        if (CURRENT_ID == null || ReflectionUtils.invokeMethod(CURRENT_ID, null) == null) return;
        String place = SpringWarnings.caller();
        String text = place + " does " + key + " once inside a global transaction of Seata. Its rollback can undo the "
                + "work and keep the mark, so that a retry reports a false success; move @Once to a caller outside "
                + "@GlobalTransactional, or check a row of your own under @Locked";
        WARNINGS.warnOnceFor(place, text);
    }
}
