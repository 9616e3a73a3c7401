// SPDX-License-Identifier: MIT
package holdfast.internal.spring.hibernate;

import holdfast.internal.spring.hibernate.HibernateEntity.Plural;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.Consumer;
import org.hibernate.Hibernate;
import org.hibernate.collection.spi.PersistentCollection;
import org.hibernate.event.spi.RefreshContext;
import org.hibernate.type.CollectionType;

/**
 * An entity that must be read again, without losing the collections that are not stale. Hibernate discards each
 * collection that it finds in the entity, and gives the entity those that the session still has. So the collections to
 * keep leave the entity for the time of the reload.
 *
 * @param whole the stale collections that must be read again too
 * @param filtered the stale collections that have a replacement
 */
record HibernateStaleEntity(
        HibernateEntity entity, List<Plural> whole, List<HibernateFiltered> filtered, HibernateFilters filters) {
    /** Notes all collections first, because Hibernate 7 also fills the entities that a cascade reaches. */
    static void reload(List<HibernateStaleEntity> all, HibernateVersions versions, Consumer<Runnable> atCommit) {
        List<List<Plural>> before =
                all.stream().map(each -> each.entity.collections()).toList();
        all.forEach(each -> each.filtered.forEach(HibernateFiltered::replace));
        all.forEach(HibernateStaleEntity::reload);
        for (int i = 0; i < all.size(); i++) all.get(i).finish(before.get(i), versions, atCommit);
    }

    boolean hasStaleCollections() {
        return !whole.isEmpty() || !filtered.isEmpty();
    }

    private void reload() {
        List<Runnable> undo = new ArrayList<>();
        try {
            entity.collections().stream().filter(this::keeps).forEach(kept -> undo.add(0, takeOut(kept.attribute())));
            entity.reload(only(entity.object));
        } catch (RuntimeException e) {
            undo.forEach(Runnable::run);
            throw e;
        }
    }

    /** The context keeps the reload from cascading. */
    private static RefreshContext only(Object entity) {
        AtomicBoolean isFirst = new AtomicBoolean(true);
        return each -> each == entity && isFirst.getAndSet(false);
    }

    /** The collections of one embedded value share their fate. */
    private boolean keeps(Plural plural) {
        return plural.value() instanceof PersistentCollection
                && whole.stream().noneMatch(stale -> stale.attribute() == plural.attribute());
    }

    /** Returns the action that puts the attribute back. A setter may not expect null for a collection. */
    private Runnable takeOut(int attribute) {
        Object value = entity.persister.getValue(entity.object, attribute);
        Object empty = entity.persister.getPropertyTypes()[attribute] instanceof CollectionType type
                ? type.instantiate(0)
                : null;
        entity.persister.setValue(entity.object, attribute, empty);
        return () -> entity.persister.setValue(entity.object, attribute, value);
    }

    private void finish(List<Plural> before, HibernateVersions versions, Consumer<Runnable> atCommit) {
        for (Plural earlier : before) {
            Object present = entity.valueOf(earlier);
            if (present == earlier.value()) continue;
            // The column that the elements refer to may have changed, or a neighbour in an embedded value.
            if (!isExpected(earlier, present)) throw versions.refuse(entity);
            if (earlier.isLoaded()) Hibernate.initialize(present);
            atCommit.accept(watch(earlier, new HibernateValues(versions.session())));
        }
    }

    private boolean isExpected(Plural earlier, Object present) {
        if (filtered.stream().anyMatch(each -> each.replacement == present)) return true;
        return !keeps(earlier) && !filters.has(earlier);
    }

    /** A collection does not know of a change inside one of its embeddables. */
    private static Runnable watch(Plural replaced, HibernateValues values) {
        Object before = values.content(replaced.type(), replaced.value());
        return () -> {
            if (replaced.isChanged() || !before.equals(values.content(replaced.type(), replaced.value()))) {
                throw HibernateHeldValues.changedAfterReload(replaced.type().getRole());
            }
        };
    }
}
