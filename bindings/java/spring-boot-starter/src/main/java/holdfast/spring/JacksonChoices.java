// SPDX-License-Identifier: MIT
package holdfast.spring;

import java.lang.reflect.AnnotatedElement;
import java.lang.reflect.Field;
import java.lang.reflect.Method;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.stream.Stream;
import org.springframework.core.annotation.MergedAnnotation;
import org.springframework.core.annotation.MergedAnnotations;
import org.springframework.core.annotation.MergedAnnotations.SearchStrategy;
import org.springframework.util.ConcurrentReferenceHashMap;
import org.springframework.util.ReflectionUtils;
import org.springframework.util.StringUtils;

/** Reads the annotations by which an application tells Jackson, 2 or 3, to ignore or to convert a field. */
final class JacksonChoices {
    private static final Map<Place, Boolean> COVERED = new ConcurrentReferenceHashMap<>();

    /** A subclass may ignore a field that it inherits. */
    private record Place(Class<?> type, Field field) {}

    private JacksonChoices() {}

    static boolean cover(Class<?> type, Field field) {
        return COVERED.computeIfAbsent(new Place(type, field), place -> search(type, field));
    }

    private static boolean search(Class<?> type, Field field) {
        String name = field.getName();
        Stream<Method> getters = Stream.of(
                        name, "get" + StringUtils.capitalize(name), "is" + StringUtils.capitalize(name))
                .map(getter -> ReflectionUtils.findMethod(type, getter))
                .filter(Objects::nonNull);
        return Stream.concat(Stream.of(field), getters)
                        .flatMap(JacksonChoices::annotationsOf)
                        .anyMatch(JacksonChoices::changesValue)
                || annotationsOf(type).anyMatch(annotation -> ignores(annotation, name));
    }

    private static boolean changesValue(MergedAnnotation<?> annotation) {
        return switch (annotation.getType().getSimpleName()) {
            case "JsonFormat", "JsonSerialize", "JsonDeserialize" -> true;
            case "JsonIgnore" -> annotation.getBoolean("value");
            case "JsonProperty" ->
                annotation.getValue("access").orElseThrow().toString().endsWith("_ONLY");
            default -> false;
        };
    }

    private static boolean ignores(MergedAnnotation<?> annotation, String field) {
        return annotation.getType().getSimpleName().equals("JsonIgnoreProperties")
                && List.of(annotation.getStringArray("value")).contains(field);
    }

    private static Stream<? extends MergedAnnotation<?>> annotationsOf(AnnotatedElement element) {
        return MergedAnnotations.from(element, SearchStrategy.TYPE_HIERARCHY).stream()
                .filter(annotation -> annotation.getType().getName().contains(".jackson."));
    }
}
