// SPDX-License-Identifier: MIT
package holdfast.internal.spring.hibernate;

import holdfast.internal.spring.hibernate.HibernateOrigin.Source;
import jakarta.persistence.EntityManager;
import jakarta.persistence.Parameter;
import jakarta.persistence.criteria.CriteriaQuery;
import jakarta.persistence.criteria.From;
import jakarta.persistence.criteria.Predicate;
import java.lang.reflect.AccessibleObject;
import java.lang.reflect.Field;
import java.lang.reflect.Modifier;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Collection;
import java.util.Deque;
import java.util.HashMap;
import java.util.IdentityHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.WeakHashMap;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.Consumer;
import java.util.function.Supplier;
import java.util.stream.Stream;
import org.hibernate.collection.spi.PersistentCollection;
import org.hibernate.engine.spi.CollectionEntry;
import org.hibernate.engine.spi.EntityEntry;
import org.hibernate.engine.spi.PersistenceContext;
import org.hibernate.engine.spi.SessionImplementor;
import org.hibernate.event.spi.FlushEntityEvent;
import org.hibernate.event.spi.PostLoadEvent;
import org.hibernate.query.NativeQuery;
import org.hibernate.query.spi.DomainQueryExecutionContext;
import org.hibernate.query.spi.QueryParameterImplementor;
import org.hibernate.sql.exec.spi.ExecutionContext;
import org.hibernate.sql.results.graph.collection.LoadingCollectionEntry;
import org.hibernate.sql.results.jdbc.spi.JdbcValuesSourceProcessingState;
import org.hibernate.sql.results.spi.LoadContexts;
import org.springframework.util.ReflectionUtils;

/**
 * All private members of Hibernate that Holdfast uses. Hibernate forgets which query has loaded a collection, and has
 * no event that tells it. If these members fail, the program's queries still work, and the origins are unknown.
 */
final class HibernateInternals {
    private static final String STACK = "jdbcValuesSourceProcessingStateStack";
    private static final String LOADING = "loadingCollectionMap";

    /** Each load of each session reads a few fields, so they are looked up only once. */
    private static final ClassValue<Map<Object, Optional<Field>>> FIELDS = new ClassValue<>() {
        @Override
        protected Map<Object, Optional<Field>> computeValue(Class<?> type) {
            return new ConcurrentHashMap<>();
        }
    };

    private HibernateInternals() {}

    /** Takes the place of a session's list of running loads, and notes the collections of each. */
    private static final class Loads extends LoadContexts {
        private final Map<Object, Runnable> running = new IdentityHashMap<>();
        private final Map<CollectionEntry, HibernateOrigin> origins = new WeakHashMap<>();
        private final HibernateHistory history = new HibernateHistory();
        /** Whether each running load is that of a native query, from the innermost one. */
        private final Deque<Boolean> areNative = new ArrayDeque<>();

        private boolean hasFailed;

        Loads(PersistenceContext context) {
            super(context);
        }

        @Override
        public void register(JdbcValuesSourceProcessingState state) {
            endForgotten();
            super.register(state);
            attempt(() -> history.noteTenant((SessionImplementor) state.getSession()));
            attempt(() -> begin(state, () -> sourceOf(state)));
        }

        @Override
        public void deregister(JdbcValuesSourceProcessingState state) {
            super.deregister(state);
            attempt(() -> running.remove(state).run());
        }

        /** A stream reports the end of the session's first load to the list that this one has replaced. */
        void endForgotten() {
            if (!isLoadingFinished()) return;
            running.values().forEach(this::attempt);
            running.clear();
        }

        /** The load drops its map before it ends, so this class keeps a reference. */
        void begin(JdbcValuesSourceProcessingState state, Supplier<Source> source) {
            if (get(state, LOADING) == null) set(state, LOADING, new HashMap<>());
            Map<?, LoadingCollectionEntry> loaded = get(state, LOADING);
            areNative.push(queryIn(state) instanceof NativeQuery);
            running.put(state, () -> {
                areNative.pop();
                if (loaded.isEmpty()) return;
                SessionImplementor session = (SessionImplementor) state.getSession();
                note(session, source.get(), loaded.values());
                if (isLocking(state))
                    loaded.values().forEach(each -> history.noteLockingRead(session, each.getCollectionInstance()));
            });
        }

        private void note(SessionImplementor session, Source source, Collection<LoadingCollectionEntry> loaded) {
            if (source.equals(Source.PLAIN)) return;
            for (LoadingCollectionEntry each : loaded) {
                PersistentCollection<?> collection = each.getCollectionInstance();
                if (!collection.wasInitialized() || collection.getValue() != collection) continue; // an array
                HibernateOrigin origin = HibernateOrigin.of(session, source, HibernateValues.elementsOf(collection));
                origins.put(getPersistenceContext().getCollectionEntry(collection), origin);
            }
        }

        private void attempt(Runnable step) {
            try {
                step.run();
            } catch (RuntimeException | LinkageError e) {
                hasFailed = true;
            }
        }
    }

    /** A stateless session comes as null. The session's first entity may be in the middle of its load. */
    static void watch(SessionImplementor session) {
        if (session == null) return;
        try {
            Loads loads = loadsOf(session);
            if (loads == null) loads = replaceLoads(session.getPersistenceContextInternal());
            loads.history.noteConnection(session);
        } catch (RuntimeException | LinkageError e) {
            // origins() finds that the session is not watched
        }
    }

    private static Loads replaceLoads(PersistenceContext context) {
        Loads loads = new Loads(context);
        Object stack = get(context.getLoadContexts(), STACK);
        set(loads, STACK, stack);
        Consumer<JdbcValuesSourceProcessingState> adopt = state -> {
            Source source = sourceOf(state);
            loads.begin(state, () -> source);
        };
        loads.attempt(() -> call(stack, "visitRootFirst", Consumer.class, adopt));
        set(context, "loadContexts", loads);
        return loads;
    }

    /** Returns null if the session is not watched. */
    private static Loads loadsOf(SessionImplementor session) {
        try {
            return session.getPersistenceContextInternal().getLoadContexts() instanceof Loads loads ? loads : null;
        } catch (LinkageError e) {
            return null;
        }
    }

    static void afterLoad(PostLoadEvent event) {
        SessionImplementor session = event.getSession();
        Loads loads = session == null ? null : loadsOf(session);
        EntityEntry entry =
                loads == null ? null : session.getPersistenceContextInternal().getEntry(event.getEntity());
        if (entry == null) return;
        if (Boolean.TRUE.equals(loads.areNative.peek())) loads.history.noteNativeQuery(session, entry);
        else if (HibernateEntity.PESSIMISTIC.contains(entry.getLockMode()))
            loads.history.noteLockingRead(session, entry);
        if (entry.getLoadedState() == null) loads.attempt(() -> loads.history.noteReadOnly(entry, event.getEntity()));
    }

    static void afterFlush(FlushEntityEvent event) {
        watch(event.getSession());
        historyOf(event.getSession()).noteFlush(event);
        HibernateNesting.noteFlush(event);
    }

    /** It is empty for a session that has neither loaded nor flushed. */
    static HibernateHistory historyOf(SessionImplementor session) {
        Loads loads = loadsOf(session);
        return loads == null ? new HibernateHistory() : loads.history;
    }

    /** Returns the origins of the collections that a query or a filter has loaded, or null if they are unknown. */
    static Map<CollectionEntry, HibernateOrigin> origins(SessionImplementor session) {
        Loads loads = loadsOf(session);
        if (loads == null) return null;
        loads.endForgotten();
        return loads.hasFailed ? null : loads.origins;
    }

    private static boolean isLocking(JdbcValuesSourceProcessingState state) {
        var options = state.getExecutionContext().getQueryOptions().getLockOptions();
        return options != null && HibernateEntity.PESSIMISTIC.contains(options.getLockMode());
    }

    private static Source sourceOf(JdbcValuesSourceProcessingState state) {
        return Source.of((SessionImplementor) state.getSession(), queryIn(state));
    }

    /** Returns null for a load by key. */
    private static Object queryIn(JdbcValuesSourceProcessingState state) {
        ExecutionContext context = state.getExecutionContext();
        boolean isQuery = context.hasQueryExecutionToBeAddedToStatistics() || context.isScrollResult();
        return isQuery ? queryOf(context) : null;
    }

    /** Each context of an execution wraps another, and the innermost one is the query. */
    private static Object queryOf(Object context) {
        Field inner = fieldOf(context, DomainQueryExecutionContext.class);
        if (inner == null) inner = fieldOf(context, ExecutionContext.class);
        return inner == null ? context : queryOf(ReflectionUtils.getField(inner, context));
    }

    /** The kinds of queries have no common interface for their parameters. */
    static Map<Object, Object> argumentsOf(Object query) {
        Map<Object, Object> arguments = new HashMap<>();
        for (Parameter<?> each : HibernateInternals.<Collection<Parameter<?>>>call(query, "getParameters")) {
            Object value = call(query, "getParameterValue", Parameter.class, each);
            arguments.put(keyOf(query, each), value instanceof Collection<?> many ? new ArrayList<>(many) : value);
        }
        return arguments;
    }

    /** Returns the key of a parameter among the query's arguments, or null if the parameter holds its own value. */
    static Object keyOf(Object query, Parameter<?> parameter) {
        if (parameter.getClass().getSimpleName().startsWith("ValueBind")) return null;
        if (parameter.getName() != null) return parameter.getName();
        if (parameter.getPosition() != null) return parameter.getPosition();
        Object key = call(call(query, "getParameterMetadata"), "resolve", Parameter.class, parameter);
        Class<?> type = QueryParameterImplementor.class;
        boolean hasOwnKeys = ReflectionUtils.findMethod(query.getClass(), "getQueryParameter", type) != null;
        return hasOwnKeys ? call(query, "getQueryParameter", type, key) : key;
    }

    static void setPosition(Parameter<?> parameter, int position) {
        set(parameter, "position", position);
    }

    /** Returns a copy of the query's statement that accepts new conditions, and has no limit. */
    static CriteriaQuery<?> statementOf(Object query, EntityManager session) {
        Object statement = call(query, "getSqmStatement");
        Class<?> context = ReflectionUtils.findMethod(statement.getClass(), "copy", (Class<?>[]) null)
                .getParameterTypes()[0];
        Object simple = ReflectionUtils.invokeMethod(ReflectionUtils.findMethod(context, "simpleContext"), null);
        Object copy = call(statement, "copy", context, simple);
        set(copy, "querySource", get(session.getCriteriaBuilder().createQuery(), "querySource"));
        set(copy, "parameters", null);
        set(call(copy, "getQueryPart"), "offsetExpression", null);
        set(call(copy, "getQueryPart"), "fetchExpression", null);
        return (CriteriaQuery<?>) copy;
    }

    /** Returns the text of a query's changed statement, or the query if that text may not tell it from another. */
    static Object identityOf(Object query, CriteriaQuery<?> statement) {
        Enum<?> source = get(call(query, "getSqmStatement"), "querySource");
        try {
            return source.name().equals("HQL") ? call(statement, "toHqlString") : query;
        } catch (RuntimeException e) {
            return query;
        }
    }

    /** JPA's own methods leave out treats, and the joins of unrelated entities. */
    static List<From<?, ?>> joinsOf(From<?, ?> from) {
        List<From<?, ?>> joins = new ArrayList<>(HibernateInternals.<List<From<?, ?>>>call(from, "getSqmJoins"));
        joins.addAll(call(from, "getSqmTreats"));
        return joins;
    }

    /** Returns the ON of a join, or null. */
    static Object conditionOf(From<?, ?> from) {
        return ReflectionUtils.findMethod(from.getClass(), "getJoinPredicate") == null
                ? null
                : call(from, "getJoinPredicate");
    }

    /** JPA's own methods describe a NOT as they do an AND. */
    static boolean isConjunction(Predicate condition) {
        return condition.getClass().getSimpleName().matches("Sqm(Junction|Grouped)Predicate")
                && condition.getOperator() == Predicate.BooleanOperator.AND
                && !condition.isNegated();
    }

    /** Returns the nodes that a node of a statement refers to. */
    static List<Object> partsOf(Object node) {
        List<Object> parts = new ArrayList<>();
        if (node instanceof Collection<?> many) parts.addAll(many);
        if (node instanceof Map<?, ?> many) parts.addAll(many.values());
        if (node instanceof Object[] many) parts.addAll(Arrays.asList(many));
        if (!(node instanceof Enum)
                && Stream.<Class<?>>iterate(node.getClass(), Objects::nonNull, Class::getSuperclass)
                        .anyMatch(type -> type.getName().startsWith("org.hibernate.query.sqm.tree."))) {
            ReflectionUtils.doWithFields(
                    node.getClass(),
                    field -> parts.add(accessible(field).get(node)),
                    field -> !Modifier.isStatic(field.getModifiers()));
        }
        return parts;
    }

    /** Returns the arguments of each enabled filter. */
    static Map<String, Map<String, Object>> filtersOf(SessionImplementor session) {
        Map<String, Map<String, Object>> filters = new HashMap<>();
        for (String name : session.getLoadQueryInfluencers().getEnabledFilterNames()) {
            Map<String, Object> arguments = call(session.getEnabledFilter(name), "getParameters");
            filters.put(name, new HashMap<>(arguments));
        }
        return filters;
    }

    static List<?> observersOf(Object transactionCoordinator) {
        return get(transactionCoordinator, "observers");
    }

    @SuppressWarnings("unchecked")
    private static <T> T get(Object object, String field) {
        return (T) ReflectionUtils.getField(fieldOf(object, field), object);
    }

    private static void set(Object object, String field, Object value) {
        ReflectionUtils.setField(fieldOf(object, field), object, value);
    }

    /** Returns the object's field with this name or of this type, or null. */
    private static Field fieldOf(Object object, Object nameOrType) {
        Class<?> owner = object.getClass();
        return FIELDS.get(owner)
                .computeIfAbsent(nameOrType, key -> findField(owner, key))
                .orElse(null);
    }

    private static Optional<Field> findField(Class<?> owner, Object nameOrType) {
        Field field = nameOrType instanceof Class<?> type
                ? ReflectionUtils.findField(owner, null, type)
                : ReflectionUtils.findField(owner, (String) nameOrType);
        return Optional.ofNullable(field).map(HibernateInternals::accessible);
    }

    private static <T extends AccessibleObject> T accessible(T member) {
        member.setAccessible(true);
        return member;
    }

    @SuppressWarnings("unchecked")
    private static <T> T call(Object object, String name) {
        return (T) ReflectionUtils.invokeMethod(ReflectionUtils.findMethod(object.getClass(), name), object);
    }

    private static Object call(Object object, String name, Class<?> type, Object argument) {
        return ReflectionUtils.invokeMethod(
                accessible(ReflectionUtils.findMethod(object.getClass(), name, type)), object, argument);
    }
}
