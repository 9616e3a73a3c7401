// SPDX-License-Identifier: MIT
package holdfast.spring.internal.selfcalls;

import holdfast.spring.internal.selfcalls.Invocation.Setting;
import java.util.regex.Pattern;
import org.springframework.asm.Type;

/** The methods that are known to run a lambda on the calling thread. A method is named as in "java/util/List.sort". */
final class Callbacks {
    private static final Pattern IN_TRANSACTION = Pattern.compile(
            "(org/springframework/.*/Transaction(Template|Operations)|holdfast/SpringTransactions)\\..*");
    private static final Pattern ON_THIS_THREAD = Pattern.compile(String.join(
            "|",
            ".*\\.forEach(Remaining)?",
            "java/util/.*\\.(compute\\w*|merge|removeIf|replaceAll|sort)",
            "java/util/(Optional|stream/).*",
            "org/springframework/.*/\\w*(Jdbc|Retry)(Template|Operations)\\..*",
            "holdfast/.*"));

    private Callbacks() {}

    /** A parameter of the type Object, as that of Optional.of(), only stores the lambda. */
    static Setting settingOf(String method, Type parameter) {
        if (parameter.equals(Type.getType(Object.class))) return Setting.ANYWHERE;
        if (IN_TRANSACTION.matcher(method).matches()) return Setting.IN_TRANSACTION;
        return ON_THIS_THREAD.matcher(method).matches() ? Setting.ON_THIS_THREAD : Setting.ANYWHERE;
    }

    static boolean mayRepeat(String method) {
        return !method.startsWith("java/util/Optional")
                && !IN_TRANSACTION.matcher(method).matches();
    }
}
