// SPDX-License-Identifier: MIT
package holdfast.spring;

import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.Function;
import org.apache.commons.logging.Log;
import org.apache.commons.logging.LogFactory;
import org.springframework.boot.context.properties.bind.Binder;
import org.springframework.core.env.Environment;

/** Refuses an application's mistake in strict mode, and otherwise warns of it once. */
final class Mistakes {
    private static final Log LOG = LogFactory.getLog(Mistakes.class);

    final boolean isStrict;
    final boolean checksSelfCalls;
    final boolean hasGuards;
    private final Set<String> reported = ConcurrentHashMap.newKeySet();

    /** The post-processors need the mode before the bean of the properties can exist. */
    Mistakes(Environment environment) {
        Binder properties = Binder.get(environment);
        isStrict = properties.bind("holdfast.strict", Boolean.class).orElse(false);
        checksSelfCalls =
                properties.bind("holdfast.check-self-calls", Boolean.class).orElse(true);
        hasGuards = properties.bind("holdfast.guards.enabled", Boolean.class).orElse(true);
    }

    void report(String text, Function<String, RuntimeException> refusal) {
        if (isStrict) throw refusal.apply(text);
        warn(text);
    }

    void warn(String text) {
        if (reported.add(text)) LOG.warn(text);
    }
}
