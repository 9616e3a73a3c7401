// SPDX-License-Identifier: MIT
package holdfast.internal.values;

import java.lang.reflect.Field;
import java.lang.reflect.Modifier;
import java.util.Arrays;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;

/** Finds the place in which a result differs from its decoded copy, for the message of an error. */
final class Difference {
    /** A result may refer to itself. */
    private static final int DEPTH_MAX = 16;

    private Difference() {}

    /** Returns a path such as {@code result.items[2].price}, for two values that are not equal. */
    static String between(Object value, Object copy) {
        return "result" + pathIn(value, copy, 0);
    }

    private static String pathIn(Object value, Object copy, int depth) {
        if (value == null || copy == null || depth == DEPTH_MAX) return "";
        Map<String, Object> ofCopy = partsOf(copy);
        for (Map.Entry<String, Object> part : partsOf(value).entrySet()) {
            Object other = ofCopy.get(part.getKey());
            if (!Objects.deepEquals(part.getValue(), other)) {
                return part.getKey() + pathIn(part.getValue(), other, depth + 1);
            }
        }
        return "";
    }

    private static Map<String, Object> partsOf(Object value) {
        if (value instanceof Object[] array) return partsOf(Arrays.asList(array));
        Map<String, Object> parts = new LinkedHashMap<>();
        if (value instanceof List<?> list) {
            list.forEach(element -> parts.put("[" + parts.size() + "]", element));
        } else if (value instanceof Map<?, ?> map) {
            map.forEach((key, member) -> parts.put("." + key, member));
        } else {
            for (Class<?> type = value.getClass(); type != null; type = type.getSuperclass()) {
                for (Field field : type.getDeclaredFields()) addField(parts, field, value);
            }
        }
        return parts;
    }

    /** The fields of the JDK's own classes are not accessible, so the path ends at such a value. */
    private static void addField(Map<String, Object> parts, Field field, Object owner) {
        if (Modifier.isStatic(field.getModifiers()) || !field.trySetAccessible()) return;
        try {
            parts.put("." + field.getName(), field.get(owner));
        } catch (IllegalAccessException e) {
            throw new AssertionError(e);
        }
    }
}
