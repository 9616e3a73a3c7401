// SPDX-License-Identifier: MIT
package holdfast;

import holdfast.HibernateEntity.Plural;
import java.util.Collection;
import java.util.Collections;
import java.util.IdentityHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.function.Predicate;
import org.hibernate.Hibernate;
import org.hibernate.engine.spi.EntityKey;
import org.hibernate.engine.spi.SessionImplementor;
import org.hibernate.type.Type;

/**
 * The entities whose rows a rival has deleted. Those that the lock is for are detached, so that find() returns null.
 * The others stay, so that Hibernate's own check fails when the program changes or removes one.
 */
record HibernateDeletedEntities(SessionImplementor session, HibernateVersions versions, List<HibernateEntity> all) {
    /** An element of a kept collection stays, or the next flush would stumble over it. A change to it still fails. */
    void detach(Predicate<HibernateEntity> isForLock) {
        if (all.stream().noneMatch(isForLock)) return;
        Set<Object> deleted = objectsOf(all);
        List<HibernateEntity> remaining = HibernateEntity.allOf(session);
        remaining.removeIf(each -> deleted.contains(each.object));
        Set<Object> kept = keptElements(remaining);
        all.forEach(this::watch);
        all.stream()
                .filter(isForLock)
                .filter(each -> !kept.contains(each.object))
                .forEach(HibernateEntity::detach);
        for (HibernateEntity each : remaining) {
            if (!each.isManaged()) throw versions.refuse(each); // it has moved out of a deleted entity's collection
        }
    }

    /** A flush would refuse a reference to a detached entity, or insert its row again by a cascade. */
    void requireNoReference() {
        Set<Object> detached =
                objectsOf(all.stream().filter(each -> !each.isManaged()).toList());
        if (detached.isEmpty()) return;
        for (HibernateEntity each : HibernateEntity.loadedIn(session)) {
            for (Object value : each.persister.getValues(each.object)) {
                if (detached.contains(implementationOf(value))) throw versions.refuse(each);
            }
        }
    }

    /** A change to the detached entity fails the commit, unless the program has given its id a row again. */
    private void watch(HibernateEntity entity) {
        if (entity.isReadOnly() || !SpringThread.canWrite()) return;
        HibernateValues values = new HibernateValues(session);
        Type[] types = entity.persister.getPropertyTypes();
        Object[] saved = entity.savedValues();
        EntityKey key = entity.entry().getEntityKey();
        SpringThread.beforeCommit(() -> {
            if (session.getPersistenceContextInternal().containsEntity(key)) return;
            if (!values.areSame(types, saved, entity.persister.getValues(entity.object)))
                throw versions.failure(entity);
        });
    }

    private Set<Object> keptElements(List<HibernateEntity> owners) {
        Set<Object> elements = objectsOf(List.of());
        for (HibernateEntity owner : owners) {
            for (Plural each : owner.collections()) {
                if (versions.refresh().names(owner.object.getClass()) || !each.isLoaded()) continue;
                Object held = each.value() instanceof Map<?, ?> map ? map.values() : each.value();
                if (held instanceof Collection<?> plain) plain.forEach(one -> elements.add(implementationOf(one)));
            }
        }
        return elements;
    }

    private static Set<Object> objectsOf(List<HibernateEntity> entities) {
        Set<Object> objects = Collections.newSetFromMap(new IdentityHashMap<>());
        entities.forEach(each -> objects.add(each.object));
        return objects;
    }

    private static Object implementationOf(Object value) {
        return Hibernate.isInitialized(value) ? Hibernate.unproxy(value) : value;
    }
}
