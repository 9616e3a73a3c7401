// SPDX-License-Identifier: MIT
package holdfast;

import holdfast.HibernateEntity.Plural;
import java.util.ArrayList;
import java.util.List;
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
    /** All entities give up their collections first, because the reload of one can cascade to another. */
    static void reload(List<HibernateStaleEntity> all, RefreshContext handled, HibernateVersions versions) {
        List<HibernateStaleEntity> managed =
                all.stream().filter(each -> each.entity.isManaged()).toList();
        List<Runnable> checks = new ArrayList<>();
        List<Runnable> undo = new ArrayList<>();
        try {
            for (HibernateStaleEntity each : managed) {
                List<Plural> before = each.entity.collections();
                checks.add(() -> each.finish(before, versions));
                before.stream().filter(each::keeps).forEach(kept -> undo.add(each.takeOut(kept.attribute())));
            }
            managed.forEach(each -> each.entity.reload(handled));
        } catch (RuntimeException e) {
            for (int i = undo.size() - 1; i >= 0; i--) undo.get(i).run();
            throw e;
        }
        checks.forEach(Runnable::run);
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
            if (SpringThread.canObserveEnd()) SpringThread.beforeCommit(() -> requireUnchanged(earlier));
        }
    }

    private static void requireUnchanged(Plural replaced) {
        if (!replaced.isChanged()) return;
        String text = "rolled back, because a lock has read " + replaced.type().getRole() + " again, and the "
                + "collection object from before the lock was changed afterwards; call its getter again after the lock";
        throw HoldfastException.of("HF_ETRANSACTION", text);
    }
}
