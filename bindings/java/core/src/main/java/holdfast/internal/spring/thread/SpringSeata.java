// SPDX-License-Identifier: MIT
package holdfast.internal.spring.thread;

import holdfast.HoldfastException;
import holdfast.internal.base.Libraries;
import java.lang.reflect.Method;
import java.util.Objects;
import java.util.stream.Stream;
import org.springframework.util.ReflectionUtils;

/** Refuses a mark inside a global transaction of Seata, which cannot undo what a routine or a store writes. */
public final class SpringSeata {
    /** Null without Seata. It has changed its package in version 2.1. */
    private static final Method CURRENT_ID = Stream.of("org.apache.seata", "io.seata")
            .map(root -> Libraries.find(root + ".core.context.RootContext"))
            .filter(Objects::nonNull)
            .findFirst()
            .map(context -> ReflectionUtils.findMethod(context, "getXID"))
            .orElse(null);

    private SpringSeata() {}

    public static void checkMark(String key) {
        if (CURRENT_ID == null || ReflectionUtils.invokeMethod(CURRENT_ID, null) == null) return;
        String text = "cannot do " + key + " once inside a global transaction of Seata, whose rollback would undo the "
                + "work and keep the mark; move @Once to a caller outside @GlobalTransactional, or check a row of "
                + "your own under @Locked";
        throw HoldfastException.of("HF_ETRANSACTION", text);
    }
}
