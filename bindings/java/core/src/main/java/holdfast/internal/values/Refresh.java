// SPDX-License-Identifier: MIT
package holdfast.internal.values;

import java.util.HashSet;
import java.util.Map;
import java.util.Set;

/**
 * What a lock was told with {@code Option.refresh}.
 *
 * @param classes the classes of the entities whose new versions the lock accepts
 */
public record Refresh(Set<Class<?>> classes) {
    public static final Refresh DEFAULT = new Refresh(Set.of());

    public static Refresh of(Map<String, Object> options) {
        return (Refresh) options.getOrDefault(Options.REFRESH, DEFAULT);
    }

    public boolean names(Class<?> type) {
        return classes.stream().anyMatch(named -> named.isAssignableFrom(type));
    }

    public Refresh and(Refresh other) {
        Set<Class<?>> both = new HashSet<>(classes);
        both.addAll(other.classes);
        return new Refresh(both);
    }
}
