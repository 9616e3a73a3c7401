// SPDX-License-Identifier: MIT
package holdfast.spring;

import org.springframework.boot.context.properties.bind.Binder;
import org.springframework.core.env.Environment;

/** The properties that the post-processors need before the bean of the properties can exist. */
record Switches(boolean checksSelfCalls, boolean hasGuards) {
    static Switches of(Environment environment) {
        Binder properties = Binder.get(environment);
        return new Switches(
                properties.bind("holdfast.check-self-calls", Boolean.class).orElse(true),
                properties.bind("holdfast.guards.enabled", Boolean.class).orElse(true));
    }
}
