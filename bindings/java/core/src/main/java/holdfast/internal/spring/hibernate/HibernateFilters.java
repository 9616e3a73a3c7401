// SPDX-License-Identifier: MIT
package holdfast.internal.spring.hibernate;

import holdfast.internal.spring.hibernate.HibernateEntity.Plural;
import holdfast.internal.spring.hibernate.HibernateOrigin.Source;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.function.Consumer;
import org.hibernate.Hibernate;
import org.hibernate.collection.spi.PersistentCollection;
import org.hibernate.engine.spi.SessionImplementor;

/** Finds the filtered collections of a session, and repeats their loads, with one query for each filter. */
final class HibernateFilters {
    enum Kind {
        WHOLE,
        FILTERED,
        UNKNOWN
    }

    /** The query is null if only {@code @Filter} has chosen the elements. */
    private record Load(Kind kind, Source source, HibernateQuery query, List<HibernateFiltered> collections) {
        void repeatIn(HibernateCopies copies) {
            List<HibernateEntity> owners =
                    collections.stream().map(each -> each.owner).toList();
            copies.use(source.filters());
            if (query == null) copies.read(owners);
            else copies.read(owners, query);
        }

        /** Returns null if the query has not found the owner, as an inner join does without elements. */
        PersistentCollection<?> resultIn(HibernateEntity copy, Plural plural) {
            if (copy == null || !(copy.valueOf(plural) instanceof PersistentCollection<?> present)) return null;
            if (query == null) Hibernate.initialize(present);
            return present.wasInitialized() ? present : null;
        }
    }

    /** Why the latest query could not be understood. */
    Throwable failure;

    private final SessionImplementor session;
    private final Map<Object, Load> bySourceAndRole = new HashMap<>();
    private final Map<Object, Load> byFilter = new LinkedHashMap<>();

    HibernateFilters(SessionImplementor session) {
        this.session = session;
    }

    /** Notes the collection for {@link #findStale} if it is filtered. */
    Kind add(HibernateEntity owner, Plural plural) {
        var origins = HibernateInternals.origins(session);
        if (origins == null) return Kind.UNKNOWN;
        if (!(plural.value() instanceof PersistentCollection<?> collection)) return Kind.WHOLE;
        HibernateOrigin origin =
                origins.get(session.getPersistenceContextInternal().getCollectionEntry(collection));
        Source source = origin == null ? Source.PLAIN : origin.source();
        String role = plural.type().getRole();
        Load load = bySourceAndRole.computeIfAbsent(List.of(source, role), key -> loadOf(source, role));
        if (load.kind == Kind.FILTERED && load.query == null && !HibernateCopies.canRead(owner)) return Kind.WHOLE;
        if (load.kind == Kind.FILTERED) load.collections.add(new HibernateFiltered(session, owner, plural, origin));
        return load.kind;
    }

    boolean has(Plural plural) {
        return byFilter.values().stream()
                .flatMap(load -> load.collections.stream())
                .anyMatch(each -> each.plural.value() == plural.value());
    }

    /** A collection from before a {@code @Filter} counts as filtered too, because a plain reload would apply it. */
    private Load loadOf(Source source, String role) {
        try {
            HibernateQuery query = source.query() == null ? null : new HibernateQuery(session, source, role);
            if (query != null && query.choosesElements())
                return shared(List.of(role, query.prepare(session)), source, query);
        } catch (RuntimeException | LinkageError e) {
            failure = e;
            return new Load(Kind.UNKNOWN, source, null, null);
        }
        boolean isWhole =
                source.filters().isEmpty() && !session.getLoadQueryInfluencers().hasEnabledFilters();
        return isWhole ? new Load(Kind.WHOLE, source, null, null) : shared(source.filters(), source, null);
    }

    private Load shared(Object key, Source source, HibernateQuery query) {
        return byFilter.computeIfAbsent(key, absent -> new Load(Kind.FILTERED, source, query, new ArrayList<>()));
    }

    /** @param conflict gets the owner of each stale collection that cannot be brought up to date */
    List<HibernateFiltered> findStale(Set<Object> changed, Consumer<HibernateEntity> conflict) {
        List<HibernateFiltered> stale = new ArrayList<>();
        for (Load load : byFilter.values()) {
            try (HibernateCopies copies = new HibernateCopies(session)) {
                load.repeatIn(copies);
                boolean noneMeansEmpty = load.query != null && load.query.choosesOnlyElements();
                for (HibernateFiltered each : load.collections) {
                    PersistentCollection<?> present = load.resultIn(copies.of(each.owner), each.plural);
                    if (!each.differsFrom(present, changed)) continue;
                    if (each.canBeReplaced() && (present != null || noneMeansEmpty)) stale.add(each);
                    else conflict.accept(each.owner);
                }
            }
        }
        return stale;
    }
}
