// SPDX-License-Identifier: MIT
package holdfast;

import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;

/**
 * What a lock was told with {@link Option#refresh}.
 *
 * @param classes the classes of the entities whose new versions the lock accepts
 */
record Refresh(Set<Class<?>> classes) {
    static final Refresh DEFAULT = new Refresh(Set.of());

    static Refresh of(Map<String, Object> options) {
        return (Refresh) options.getOrDefault(Option.REFRESH, DEFAULT);
    }

    static Refresh of(List<Grant> grants) {
        return grants.stream().map(grant -> grant.refresh).reduce(DEFAULT, Refresh::and);
    }

    boolean names(Class<?> type) {
        return classes.stream().anyMatch(named -> named.isAssignableFrom(type));
    }

    Refresh and(Refresh other) {
        Set<Class<?>> both = new HashSet<>(classes);
        both.addAll(other.classes);
        return new Refresh(both);
    }
}
