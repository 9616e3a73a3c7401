// SPDX-License-Identifier: MIT
package holdfast.internal.spring.hibernate;

import static java.util.function.Function.identity;
import static java.util.stream.Collectors.counting;
import static java.util.stream.Collectors.groupingBy;

import holdfast.internal.spring.hibernate.HibernateEntity.Plural;
import java.lang.reflect.Array;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Collection;
import java.util.Collections;
import java.util.IdentityHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.stream.IntStream;
import org.hibernate.Hibernate;
import org.hibernate.bytecode.enhance.spi.LazyPropertyInitializer;
import org.hibernate.engine.spi.SessionImplementor;
import org.hibernate.metamodel.mapping.JdbcMapping;
import org.hibernate.persister.collection.CollectionPersister;
import org.hibernate.type.BagType;
import org.hibernate.type.CollectionType;
import org.hibernate.type.ComponentType;
import org.hibernate.type.IdentifierBagType;
import org.hibernate.type.Type;

/**
 * Tells whether two values would be stored alike. Hibernate asks equals(), which the class of a converted value may
 * lack, and which tells apart the entities of two sessions. In doubt, two values differ.
 */
record HibernateValues(SessionImplementor session) {
    /** The value of a lazy attribute that was never read. */
    static final Object UNFETCHED = LazyPropertyInitializer.UNFETCHED_PROPERTY;

    /** Leaves out collections, and the attributes that the first array has not fetched. */
    boolean areSame(Type[] types, Object[] known, Object[] other) {
        return IntStream.range(0, types.length).allMatch(i -> isSame(types[i], known[i], other[i]));
    }

    /** Leaves out the values that cannot be compared. */
    boolean areKnownToDiffer(Type[] types, Object[] known, Object[] other) {
        return IntStream.range(0, types.length)
                .anyMatch(i -> !isSame(types[i], known[i], other[i]) && canCompare(types[i], known[i]));
    }

    boolean areSameButForRounding(Type[] types, Object[] written, Object[] read) {
        return IntStream.range(0, types.length).allMatch(i -> isSameButForRounding(types[i], written[i], read[i]));
    }

    boolean isSameButForRounding(Type type, Object written, Object read) {
        if (isSame(type, written, read)) return true;
        return read != UNFETCHED && ColumnRounding.explains(stored(type, written), stored(type, read));
    }

    /** It is false for a value such as a Blob. */
    boolean canCompare(Type type, Object value) {
        return stored(type, value).equals(stored(type, value));
    }

    boolean isSame(Type type, Object known, Object other) {
        if (known == other || known == UNFETCHED || type.isCollectionType()) return true;
        if (other == UNFETCHED) return false;
        if (type instanceof ComponentType embedded) {
            return areSame(
                    embedded.getSubtypes(), embedded.getPropertyValues(known), embedded.getPropertyValues(other));
        }
        if (known == null || other == null) return false;
        boolean isBasic = !type.isAssociationType();
        return (isBasic && type.isEqual(known, other)) || stored(type, known).equals(stored(type, other));
    }

    /** Compares an entity's loaded collection with a copy. An entity among their elements counts only with its id. */
    boolean haveSameElements(HibernateEntity owner, Plural own, Object other) {
        if (other == null || other == UNFETCHED) return false;
        return areSameElements(own, elements(own.type(), own.value()), elements(own.type(), other))
                || (owner.isWritten() && haveRoundedElements(own.type(), own.value(), other));
    }

    boolean areSameElements(Plural of, List<?> one, List<?> other) {
        return one.equals(other)
                || (!hasOrder(of.type(), of.value()) && count(one).equals(count(other)));
    }

    /** Tells whether the columns may have made the elements of the second collection of those of the first. */
    private boolean haveRoundedElements(CollectionType type, Object written, Object read) {
        List<?> exact = elements(type, written);
        List<?> rounded = new ArrayList<>(elements(type, read));
        if (hasOrder(type, written) || exact.size() != rounded.size()) return ColumnRounding.explains(exact, rounded);
        for (Object each : exact) {
            rounded.stream()
                    .filter(other -> ColumnRounding.explains(each, other))
                    .findFirst()
                    .ifPresent(rounded::remove);
        }
        return rounded.isEmpty();
    }

    private boolean hasOrder(CollectionType type, Object collection) {
        CollectionPersister role = session.getFactory().getMappingMetamodel().getCollectionDescriptor(type.getRole());
        if (role.hasOrdering() || role.hasManyToManyOrdering()) return true;
        boolean isBag = type instanceof BagType || type instanceof IdentifierBagType;
        return !isBag && (collection instanceof List || collection.getClass().isArray());
    }

    private static Map<Object, Long> count(List<?> elements) {
        return elements.stream().collect(groupingBy(identity(), counting()));
    }

    /** Returns the stored form of each element, which later changes to the elements leave alone. */
    List<?> elements(CollectionType role, Object collection) {
        Type type = role.getElementType(session.getFactory());
        if (collection instanceof Map<?, ?> map) {
            return map.entrySet().stream()
                    .map(each -> Arrays.asList(each.getKey(), stored(type, each.getValue())))
                    .toList();
        }
        return elementsOf(collection).stream().map(each -> stored(type, each)).toList();
    }

    static Collection<?> elementsOf(Object collection) {
        if (collection instanceof Map<?, ?> map) return map.values();
        return collection instanceof Collection<?> plain ? plain : listOf(collection);
    }

    List<Object> contents(Type[] types, Object[] values) {
        return IntStream.range(0, types.length)
                .mapToObj(i -> content(types[i], values[i]))
                .toList();
    }

    /** Returns a form that shows whether the value changes in place. It loads no collection. */
    Object content(Type type, Object value) {
        if (value == null || value == UNFETCHED) return List.of();
        if (type instanceof ComponentType embedded)
            return contents(embedded.getSubtypes(), embedded.getPropertyValues(value));
        if (!(type instanceof CollectionType role)) return canCompare(type, value) ? stored(type, value) : value;
        if (!Hibernate.isInitialized(value)) return new Plural(0, role, value).isChanged();
        Type ofElement = role.getElementType(session.getFactory());
        List<?> keys = value instanceof Map<?, ?> map ? new ArrayList<>(map.keySet()) : List.of();
        return List.of(
                keys,
                elementsOf(value).stream().map(each -> content(ofElement, each)).toList());
    }

    static Object implementationOf(Object value) {
        return Hibernate.isInitialized(value) ? Hibernate.unproxy(value) : value;
    }

    static Set<Object> identitySet() {
        return Collections.newSetFromMap(new IdentityHashMap<>());
    }

    /** Returns a form of the value that has equals(), and is never null. */
    private Object stored(Type type, Object value) {
        if (value == null || type.isCollectionType()) return List.of();
        if (type instanceof ComponentType embedded) {
            Object[] parts = embedded.getPropertyValues(value);
            return IntStream.range(0, parts.length)
                    .mapToObj(i -> stored(embedded.getSubtypes()[i], parts[i]))
                    .toList();
        }
        try {
            Object form = formOf(type, value);
            return Arrays.asList(form != null && form.getClass().isArray() ? listOf(form) : form);
        } catch (RuntimeException e) {
            return new Object(); // a Blob has no such form
        }
    }

    private Object formOf(Type type, Object value) {
        if (type.isAssociationType()) {
            Object id = session.getFactory().getPersistenceUnitUtil().getIdentifier(value);
            return id == null || type.isAnyType() ? new Object() : id;
        }
        if (type instanceof JdbcMapping column && column.getValueConverter() != null) {
            return column.convertToRelationalValue(value);
        }
        return type.disassemble(value, session, null);
    }

    private static List<?> listOf(Object array) {
        return IntStream.range(0, Array.getLength(array))
                .mapToObj(i -> Array.get(array, i))
                .toList();
    }
}
