// SPDX-License-Identifier: MIT
package holdfast.spring;

import java.util.List;
import org.springframework.boot.context.properties.bind.Binder;
import org.springframework.core.env.Environment;

/** The properties that the post-processors need before the bean of the properties can exist. */
record Switches(boolean checksSelfCalls, boolean hasGuards) {
    /** Boot's own check of unknown properties names no remedy, and passes over the environment's variables. */
    private static final List<String> REMOVED = List.of("holdfast.strict", "holdfast.guards.prune-interval");

    static Switches of(Environment environment) {
        Binder properties = Binder.get(environment);
        for (String name : REMOVED) {
            if (!properties.bind(name, String.class).isBound()) continue;
            throw new IllegalStateException("the property " + name + " is unknown; delete it, because the starter is "
                    + "always strict, and expired rows are pruned without a schedule");
        }
        return new Switches(
                properties.bind("holdfast.check-self-calls", Boolean.class).orElse(true),
                properties.bind("holdfast.guards.enabled", Boolean.class).orElse(true));
    }
}
