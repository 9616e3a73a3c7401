// SPDX-License-Identifier: MIT
package holdfast;

import static java.util.function.Function.identity;
import static java.util.stream.Collectors.counting;
import static java.util.stream.Collectors.groupingBy;

import java.lang.reflect.Array;
import java.util.Arrays;
import java.util.Collection;
import java.util.List;
import java.util.Map;
import java.util.stream.IntStream;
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

    /** Leaves out the values that cannot be compared, such as a Blob. */
    boolean differForCertain(Type[] types, Object[] known, Object[] other) {
        return IntStream.range(0, types.length)
                .filter(i -> other[i] != UNFETCHED && !isSame(types[i], known[i], other[i]))
                .anyMatch(i -> stored(types[i], known[i]).equals(stored(types[i], known[i])));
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

    /** Compares two loaded collections. An entity among their elements counts only with its id. */
    boolean haveSameElements(CollectionType type, Object one, Object other) {
        if (one == null || other == null || other == UNFETCHED) return one == other;
        Type elementType = type.getElementType(session.getFactory());
        List<?> ofOne = elements(elementType, one);
        List<?> ofOther = elements(elementType, other);
        return ofOne.equals(ofOther) || (!hasOrder(type, one) && count(ofOne).equals(count(ofOther)));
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

    private List<?> elements(Type type, Object collection) {
        if (collection instanceof Map<?, ?> map) {
            return map.entrySet().stream()
                    .map(each -> Arrays.asList(each.getKey(), stored(type, each.getValue())))
                    .toList();
        }
        Collection<?> all = collection instanceof Collection<?> plain ? plain : listOf(collection);
        return all.stream().map(each -> stored(type, each)).toList();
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
