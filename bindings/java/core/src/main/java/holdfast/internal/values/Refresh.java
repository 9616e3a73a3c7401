// SPDX-License-Identifier: MIT
package holdfast.internal.values;

import java.util.HashSet;
import java.util.Map;
import java.util.Set;

/**
 * What a lock was told with {@code Option.refresh} and {@code Option.lockOnly}.
 *
 * @param classes the classes of the entities whose new versions the lock accepts
 * @param isLockOnly whether the lock leaves all other entities, and all caches, alone
 */
public record Refresh(Set<Class<?>> classes, boolean isLockOnly) {
    public static final Refresh DEFAULT = new Refresh(Set.of(), false);

    public static Refresh of(Map<String, Object> options) {
        Refresh named = (Refresh) options.getOrDefault(Options.REFRESH, DEFAULT);
        return new Refresh(named.classes, Options.isLockOnly(options));
    }

    public boolean names(Class<?> type) {
        return classes.stream().anyMatch(named -> named.isAssignableFrom(type));
    }

    /** Tells whether the lock brings the entities of this type up to date. */
    public boolean covers(Class<?> type) {
        return !isLockOnly || names(type);
    }

    public Refresh and(Refresh other) {
        Set<Class<?>> both = new HashSet<>(classes);
        both.addAll(other.classes);
        return new Refresh(both, isLockOnly && other.isLockOnly);
    }
}
