// SPDX-License-Identifier: MIT
package holdfast.spring;

import java.lang.reflect.Field;
import java.lang.reflect.Modifier;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Collection;
import java.util.IdentityHashMap;
import java.util.Iterator;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.function.Supplier;
import org.springframework.util.ReflectionUtils;

/**
 * Tells whether a result has come back from JSON as it was. The application's own classes are compared field by field,
 * because many have no equals(), and that of an entity often looks only at its id. A field is left out if the
 * application has told Jackson to ignore or to convert it.
 */
final class SameValue {
    /** The pairs whose comparison is in progress. Meeting one again means that the value has a cycle. */
    private final Map<Object, Object> inProgress = new IdentityHashMap<>();

    /** The way to the value that is being compared. After a difference, it stays there. */
    private String path = "result";

    private SameValue() {}

    static boolean test(Object value, Object copy) {
        return new SameValue().same(value, copy);
    }

    /** Returns the path of the first difference, such as "result.items[0].price", or null if there is none. */
    static String findDifference(Object value, Object copy) {
        SameValue comparison = new SameValue();
        return comparison.same(value, copy) ? null : comparison.path;
    }

    private boolean sameAt(String step, Object value, Object copy) {
        String outer = path;
        path = outer + step;
        boolean isSame = same(value, copy);
        if (isSame) path = outer;
        return isSame;
    }

    private boolean same(Object value, Object copy) {
        if (value == copy) return true;
        if (value == null || copy == null) return false;
        if (inProgress.containsKey(value)) return inProgress.get(value) == copy;
        inProgress.put(value, copy);
        boolean isSame = sameContent(value, copy);
        inProgress.remove(value);
        return isSame;
    }

    private boolean sameContent(Object value, Object copy) {
        if (value instanceof Optional<?> a && copy instanceof Optional<?> b)
            return same(a.orElse(null), b.orElse(null));
        if (value instanceof Set<?> a && copy instanceof Set<?> b) return sameInAnyOrder(a, b);
        if (value instanceof Collection<?> a && copy instanceof Collection<?> b) return sameInOrder(a, b);
        if (value instanceof Object[] a && copy instanceof Object[] b) {
            return sameInOrder(Arrays.asList(a), Arrays.asList(b));
        }
        if (value instanceof Map<?, ?> a && copy instanceof Map<?, ?> b) return sameEntries(a, b);
        return value.getClass() == copy.getClass() && sameFields(value, copy);
    }

    private boolean sameInOrder(Collection<?> values, Collection<?> copies) {
        if (values.size() != copies.size()) return false;
        Iterator<?> next = copies.iterator();
        int index = 0;
        for (Object value : values) {
            if (!sameAt("[" + index + "]", value, next.next())) return false;
            index++;
        }
        return true;
    }

    private boolean sameInAnyOrder(Set<?> values, Set<?> copies) {
        if (keepingPath(() -> sameInOrder(values, copies))) return true;
        return values.size() == copies.size() && values.stream().allMatch(value -> isAmong(value, copies));
    }

    private boolean isAmong(Object value, Set<?> copies) {
        return copies.stream().anyMatch(copy -> keepingPath(() -> same(value, copy)));
    }

    private boolean keepingPath(Supplier<Boolean> comparison) {
        String outer = path;
        boolean isSame = comparison.get();
        path = outer;
        return isSame;
    }

    private boolean sameEntries(Map<?, ?> values, Map<?, ?> copies) {
        return values.keySet().equals(copies.keySet())
                && values.keySet().stream().allMatch(key -> sameAt("[" + key + "]", values.get(key), copies.get(key)));
    }

    /** The fields of the JDK's classes cannot be read, but those classes have a sound equals(). */
    private boolean sameFields(Object value, Object copy) {
        List<Field> fields = new ArrayList<>();
        ReflectionUtils.doWithFields(value.getClass(), fields::add, SameValue::isState);
        boolean isOfJdk =
                value.getClass().isArray() || value.getClass().getName().startsWith("java.");
        if (isOfJdk || !fields.stream().allMatch(Field::trySetAccessible)) return Objects.deepEquals(value, copy);
        return fields.stream()
                .filter(field -> !JacksonChoices.cover(value.getClass(), field))
                .allMatch(field -> sameAt(
                        "." + field.getName(),
                        ReflectionUtils.getField(field, value),
                        ReflectionUtils.getField(field, copy)));
    }

    private static boolean isState(Field field) {
        int modifiers = field.getModifiers();
        return !Modifier.isStatic(modifiers) && !Modifier.isTransient(modifiers) && !field.isSynthetic();
    }
}
