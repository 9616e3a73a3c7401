// SPDX-License-Identifier: MIT
package holdfast.internal.spring.hibernate;

import holdfast.internal.spring.hibernate.HibernateOrigin.Source;
import jakarta.persistence.EntityManager;
import jakarta.persistence.Parameter;
import jakarta.persistence.criteria.CriteriaBuilder;
import jakarta.persistence.criteria.CriteriaQuery;
import jakarta.persistence.criteria.Expression;
import jakarta.persistence.criteria.From;
import jakarta.persistence.criteria.Join;
import jakarta.persistence.criteria.JoinType;
import jakarta.persistence.criteria.Predicate;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.IdentityHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.stream.Stream;
import org.hibernate.Session;
import org.hibernate.query.SelectionQuery;

/** A query of the program, without the conditions that only choose the owners of one collection that it fetches. */
final class HibernateQuery {
    private final Source source;
    private final CriteriaQuery<?> statement;
    /** Each root and join, with the one that it is joined to. */
    private final Map<From<?, ?>, From<?, ?>> parents = new IdentityHashMap<>();

    private final List<Join<?, ?>> fetches = new ArrayList<>();
    private final List<Predicate> conditions = new ArrayList<>();
    /** By name, position or parameter. */
    private final Map<Object, Object> arguments = new HashMap<>();

    HibernateQuery(Session session, Source source, String role) {
        this.source = source;
        statement = HibernateInternals.statementOf(source.query(), session);
        statement.getRoots().forEach(root -> addJoins(root, null, role));
        addConditions(statement.getRestriction());
        if (fetches.size() == 1) conditions.removeIf(each -> mentions(each).allMatch(this::followsFromOwner));
    }

    private void addJoins(From<?, ?> from, From<?, ?> parent, String role) {
        parents.put(from, parent);
        for (Object each : from.getFetches()) {
            if (each instanceof Join<?, ?> fetch
                    && role.endsWith("." + fetch.getAttribute().getName())) fetches.add(fetch);
        }
        HibernateInternals.joinsOf(from).forEach(join -> addJoins(join, from, role));
    }

    private void addConditions(Predicate whole) {
        if (whole == null) return;
        if (!HibernateInternals.isConjunction(whole)) conditions.add(whole);
        else whole.getExpressions().forEach(part -> addConditions((Predicate) part));
    }

    /** Tells whether the query may leave out elements, or sorts them. */
    boolean choosesElements() {
        List<Object> clauses = new ArrayList<>(conditions);
        clauses.addAll(statement.getOrderList());
        for (From<?, ?> each : parents.keySet()) {
            boolean isInner = each instanceof Join<?, ?> join && join.getJoinType() != JoinType.LEFT;
            if (isInner && isOfElements(parents.get(each))) return true;
            clauses.add(HibernateInternals.conditionOf(each));
        }
        return mentions(clauses).anyMatch(this::isOfElements)
                || fetches.stream().anyMatch(each -> each.getOn() != null);
    }

    /** If not, an owner that the query does not find may have elements all the same. */
    boolean choosesOnlyElements() {
        return fetches.size() == 1
                && source.filters().isEmpty()
                && mentions(conditions).allMatch(this::isOfElements)
                && parents.keySet().stream().allMatch(each -> isOfElements(each) || followsFromOwner(each));
    }

    /** Makes the query ready to run. Returns a key that is equal for queries that choose the same elements. */
    Object prepare(Session session) {
        restrict(session, conditions);
        Map<Object, Integer> positions = new HashMap<>(); // they must have no gaps
        for (Object node : nodesIn(statement, Set.of())) {
            if (!(node instanceof Parameter<?> parameter)) continue;
            Object key = HibernateInternals.keyOf(source.query(), parameter);
            if (key == null) continue;
            if (!source.arguments().containsKey(key)) throw new IllegalStateException("no argument for " + parameter);
            Object value = source.arguments().get(key);
            if (key instanceof Integer) {
                positions.putIfAbsent(key, positions.size() + 1);
                HibernateInternals.setPosition(parameter, positions.get(key));
            }
            arguments.put(key instanceof Integer ? positions.get(key) : key instanceof String ? key : parameter, value);
        }
        create(session);
        return List.of(HibernateInternals.identityOf(source.query(), statement), arguments, source.filters());
    }

    /** Loads the collections of these owners into another session. */
    void run(Session reader, List<Object> owners) {
        List<Predicate> all = new ArrayList<>(conditions);
        From<?, ?> parent = parents.get(fetches.get(0));
        if (fetches.size() == 1 && owners.stream().allMatch(parent.getJavaType()::isInstance))
            all.add(parent.in(owners));
        restrict(reader, all);
        create(reader).getResultList();
    }

    private void restrict(EntityManager session, List<Predicate> all) {
        CriteriaBuilder builder = session.getCriteriaBuilder();
        Expression<Boolean> conjunction = all.stream().reduce(builder::and).orElseGet(builder::conjunction);
        statement.where(conjunction);
    }

    @SuppressWarnings("unchecked")
    private SelectionQuery<?> create(Session session) {
        SelectionQuery<?> query = session.createSelectionQuery(statement);
        arguments.forEach((key, value) -> {
            if (key instanceof String name) query.setParameter(name, value);
            else if (key instanceof Integer position) query.setParameter(position.intValue(), value);
            else query.setParameter((Parameter<Object>) key, value);
        });
        return query;
    }

    private boolean isOfElements(From<?, ?> from) {
        return upFrom(from).anyMatch(each -> fetches.stream().anyMatch(fetch -> fetch == each));
    }

    /** It is true for the owner, for what leads to it, and for their associations to one entity. */
    private boolean followsFromOwner(From<?, ?> from) {
        if (upFrom(parents.get(fetches.get(0))).anyMatch(each -> each == from)) return true;
        boolean isToOne = from instanceof Join<?, ?> join
                && join.getAttribute() != null
                && !join.getAttribute().isCollection();
        return isToOne && followsFromOwner(parents.get(from));
    }

    private Stream<From<?, ?>> upFrom(From<?, ?> from) {
        return Stream.iterate(from, Objects::nonNull, parents::get);
    }

    /** Returns the roots and joins that a clause uses, also in its subqueries. */
    private Stream<From<?, ?>> mentions(Object clause) {
        return nodesIn(clause, parents.keySet()).stream()
                .filter(parents::containsKey)
                .map(node -> (From<?, ?>) node);
    }

    private List<Object> nodesIn(Object start, Set<?> ends) {
        Set<Object> seen = HibernateValues.identitySet();
        seen.add(statement);
        List<Object> nodes = new ArrayList<>(List.of(start));
        for (int i = 0; i < nodes.size(); i++) {
            if (ends.contains(nodes.get(i))) continue;
            for (Object part : HibernateInternals.partsOf(nodes.get(i))) {
                if (part != null && seen.add(part)) nodes.add(part);
            }
        }
        return nodes;
    }
}
