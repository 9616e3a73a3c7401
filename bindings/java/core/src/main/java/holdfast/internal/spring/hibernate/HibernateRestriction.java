// SPDX-License-Identifier: MIT
package holdfast.internal.spring.hibernate;

import java.util.HashSet;
import java.util.List;
import java.util.Locale;
import java.util.Set;
import java.util.stream.Stream;
import org.springframework.core.annotation.MergedAnnotation;
import org.springframework.core.annotation.MergedAnnotations;
import org.springframework.core.annotation.MergedAnnotations.SearchStrategy;

/** The {@code @SQLRestriction} of an entity's class, which can hide its row from a reload, as after a soft delete. */
record HibernateRestriction(HibernateEntity entity) {
    /** Tells whether the entity's own values may hide the row, so that it need not be a rival's work. */
    boolean mayBeOwnWork() {
        Set<String> words = new HashSet<>(wordsOf(text()));
        if (words.isEmpty()) return false;
        return entity.isWritten() || (columns().stream().anyMatch(words::contains) && !entity.hasRival());
    }

    /** Each version of Hibernate has one or both of the annotations. */
    private String text() {
        MergedAnnotations all = MergedAnnotations.from(entity.object.getClass(), SearchStrategy.SUPERCLASS);
        MergedAnnotation<?> restriction = all.get("org.hibernate.annotations.SQLRestriction");
        if (restriction.isPresent()) return restriction.getString("value");
        MergedAnnotation<?> where = all.get("org.hibernate.annotations.Where");
        return where.isPresent() ? where.getString("clause") : "";
    }

    private Set<String> columns() {
        Set<String> names = new HashSet<>();
        entity.persister.forEachAttributeMapping(attribute -> {
            if (attribute.isPluralAttributeMapping()) return;
            attribute.forEachSelectable((index, column) -> {
                if (column.isUpdateable()) names.addAll(wordsOf(column.getSelectionExpression()));
            });
        });
        return names;
    }

    private static List<String> wordsOf(String sql) {
        return Stream.of(sql.toLowerCase(Locale.ROOT).split("(?U)\\W+"))
                .filter(word -> !word.isEmpty())
                .toList();
    }
}
