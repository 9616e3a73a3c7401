// SPDX-License-Identifier: MIT
package holdfast;

import holdfast.HibernateEntity.Plural;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.Supplier;
import org.hibernate.collection.spi.PersistentCollection;
import org.hibernate.event.spi.RefreshContext;
import org.hibernate.type.CollectionType;

/**
 * An entity that must be read again, without losing the collections that are not stale. Hibernate discards each
 * collection that it finds in the entity, and gives the entity those that the session still has. So the collections to
 * keep leave the entity for the time of the reload.
 *
 * @param staleCollections the loaded collections that must be read again too
 */
record HibernateStaleEntity(HibernateEntity entity, List<Plural> staleCollections) {
    /** Notes all collections first, because Hibernate 7 also fills the entities that a cascade reaches. */
    static void reload(List<HibernateStaleEntity> all, HibernateVersions versions) {
        List<HibernateStaleEntity> managed =
                all.stream().filter(each -> each.entity.isManaged()).toList();
        List<List<Plural>> before =
                managed.stream().map(each -> each.entity.collections()).toList();
        managed.forEach(HibernateStaleEntity::reload);
        for (int i = 0; i < managed.size(); i++) managed.get(i).finish(before.get(i), versions);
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
                && staleCollections.stream().noneMatch(stale -> stale.attribute() == plural.attribute());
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

    private void finish(List<Plural> before, HibernateVersions versions) {
        List<Plural> after = entity.collections();
        for (int i = 0; i < before.size(); i++) {
            Plural earlier = before.get(i);
            if (earlier.value() == after.get(i).value()) continue;
            if (keeps(earlier)) throw versions.refuse(entity); // the column that its elements refer to has changed
            if (earlier.isLoaded()) entity.loadAgain(earlier);
            if (SpringThread.canObserveEnd()) watch(earlier, new HibernateValues(versions.session()));
        }
    }

    /** A collection does not know of a change inside one of its embeddables. */
    private static void watch(Plural replaced, HibernateValues values) {
        Supplier<List<?>> elements = () -> values.elements(replaced.type(), replaced.value());
        List<?> before = replaced.isLoaded() ? elements.get() : null;
        boolean canCompare = before != null && before.equals(elements.get());
        SpringThread.beforeCommit(() -> {
            if (replaced.isChanged() || (canCompare && !before.equals(elements.get()))) {
                throw HibernateHeldValues.changedAfterReload(replaced.type().getRole());
            }
        });
    }
}
