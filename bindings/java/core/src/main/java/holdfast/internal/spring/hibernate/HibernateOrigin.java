// SPDX-License-Identifier: MIT
package holdfast.internal.spring.hibernate;

import java.util.Collection;
import java.util.Map;
import java.util.Set;
import org.hibernate.engine.spi.EntityEntry;
import org.hibernate.engine.spi.SessionImplementor;

/**
 * How a collection was loaded.
 *
 * @param states the state of each element that the load has found. Hibernate replaces it when it saves the element
 */
record HibernateOrigin(Source source, Set<Object> states) {
    /**
     * @param query null for a load by key
     * @param filters the arguments of each {@code @Filter} that was enabled
     */
    record Source(Object query, Map<Object, Object> arguments, Map<String, Map<String, Object>> filters) {
        static final Source PLAIN = new Source(null, Map.of(), Map.of());

        static Source of(SessionImplementor session, Object query) {
            Map<Object, Object> arguments = query == null ? Map.of() : HibernateInternals.argumentsOf(query);
            return new Source(query, arguments, HibernateInternals.filtersOf(session));
        }
    }

    static HibernateOrigin of(SessionImplementor session, Source source, Collection<?> elements) {
        Set<Object> states = HibernateValues.identitySet();
        elements.forEach(each -> states.add(stateOf(session, each)));
        return new HibernateOrigin(source, states);
    }

    /** Tells whether the session has added or saved this element since the load. */
    boolean isOwnWork(SessionImplementor session, Object element) {
        return !states.contains(stateOf(session, element));
    }

    private static Object stateOf(SessionImplementor session, Object element) {
        if (element == null) return null;
        EntityEntry entry = session.getPersistenceContextInternal().getEntry(HibernateValues.implementationOf(element));
        return entry == null || entry.getLoadedState() == null ? element : entry.getLoadedState();
    }
}
