// SPDX-License-Identifier: MIT
package holdfast;

import holdfast.HibernateEntity.Plural;
import java.util.ArrayList;
import java.util.Collection;
import java.util.Collections;
import java.util.IdentityHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import org.hibernate.Hibernate;
import org.hibernate.collection.spi.PersistentCollection;
import org.hibernate.engine.spi.SessionImplementor;
import org.hibernate.event.spi.RefreshContext;

/**
 * What a lock does to a session if it keeps the check of versions. It compares the entities with their rows, and reads
 * only the stale ones again. An entity that the lock is not for must have kept its version, and keeps its collections,
 * since nothing tells a stale collection from one that a fetch join has filtered.
 */
final class HibernateRefresh {
    /** The property of a persistence unit that chooses this class for all locks. */
    static final String SETTING = "holdfast.check-versions";

    private final SessionImplementor session;
    private final Refresh refresh;
    private final HibernateVersions versions;
    private final HibernateValues values;
    private final List<HibernateStaleEntity> stale = new ArrayList<>();
    private final List<HibernateEntity> deleted = new ArrayList<>();
    /** Those that are stale or deleted, and must not be read again. */
    private final List<HibernateEntity> outdated = new ArrayList<>();

    HibernateRefresh(SessionImplementor session, Refresh refresh) {
        this.session = session;
        this.refresh = refresh;
        versions = new HibernateVersions(session, refresh);
        values = new HibernateValues(session);
    }

    static boolean isChosen(SessionImplementor session, Refresh refresh) {
        String setting = String.valueOf(session.getFactory().getProperties().getOrDefault(SETTING, false));
        if (setting.strip().equalsIgnoreCase("true")) return true;
        if (setting.strip().equalsIgnoreCase("false")) return refresh.isGiven();
        String text = "the property " + SETTING + " of JPA must be true or false, not \"" + setting + "\"";
        throw HoldfastException.of("HF_EINVALID", text + "; the classes belong in the refresh of each lock");
    }

    /**
     * Returns the number of entities that it has read again.
     *
     * @param refusesOutdated false to leave an entity that would fail the call as it is
     */
    int run(boolean refusesOutdated) {
        boolean savesFirst = HibernateEntity.loadedIn(session).stream().anyMatch(this::mayHaveUnsavedElements);
        if (savesFirst && !saveChanges()) return 0;
        compare(HibernateEntity.loadedIn(session));
        if (refusesOutdated && !outdated.isEmpty()) throw versions.refuse(outdated.get(0));
        if ((stale.isEmpty() && deleted.isEmpty()) || !saveChanges()) return 0;
        Runnable checkVersions = versions.watchEntities(); // Hibernate 7 also reloads what a cascade reaches
        RefreshContext handled = allButStale();
        detachDeleted();
        HibernateStaleEntity.reload(stale, handled, versions);
        checkVersions.run();
        return stale.size();
    }

    private boolean isNamed(HibernateEntity entity) {
        return refresh.names(entity.object.getClass());
    }

    private boolean mayHaveUnsavedElements(HibernateEntity entity) {
        return isNamed(entity) && entity.collections().stream().anyMatch(each -> each.isLoaded() || each.isChanged());
    }

    private boolean saveChanges() {
        return new HibernateChanges(session)
                .save(each -> versions.protects(each) ? versions.refuse(each) : HibernateChanges.lostUpdate(each));
    }

    private void compare(List<HibernateEntity> entities) {
        if (entities.isEmpty()) return;
        try (HibernateCopies copies = new HibernateCopies(session)) {
            copies.read(entities);
            for (HibernateEntity each : entities) compare(each, copies.of(each));
        }
    }

    private void compare(HibernateEntity entity, HibernateEntity copy) {
        if (versions.protects(entity)
                && !entity.isSameVersion(entity.version(), copy == null ? entity.readVersion() : copy.version())) {
            outdated.add(entity);
        } else if (copy == null && entity.readRow() == null) {
            if (!entity.isWritten()) deleted.add(entity); // its own change can hide a row, as under @SQLRestriction
        } else if (isNamed(entity)) {
            entity.collections().forEach(HibernateRefresh::forgetSize);
            List<Plural> differing = differing(entity, copy);
            if (!isSame(entity, copy) || !differing.isEmpty()) stale.add(new HibernateStaleEntity(entity, differing));
        } else {
            compareUnnamed(entity, copy);
        }
    }

    private void compareUnnamed(HibernateEntity entity, HibernateEntity copy) {
        if (isSame(entity, copy)) {
            if (refresh.classes().isEmpty()) warnOfKeptCollections(entity, copy);
        } else if (wouldMixStates(entity, copy)) {
            outdated.add(entity);
        } else {
            stale.add(new HibernateStaleEntity(entity, List.of()));
        }
    }

    /** New values beside old elements would be a state that the database has never had. */
    private boolean wouldMixStates(HibernateEntity entity, HibernateEntity copy) {
        if (copy == null || entity.isWritten() || entity.persister.isVersioned()) return false;
        return values.differForCertain(entity.persister.getPropertyTypes(), entity.savedValues(), copy.savedValues())
                && !differing(entity, copy).isEmpty();
    }

    private boolean isSame(HibernateEntity entity, HibernateEntity copy) {
        return copy != null
                && values.areSame(entity.persister.getPropertyTypes(), entity.savedValues(), copy.savedValues());
    }

    private void warnOfKeptCollections(HibernateEntity entity, HibernateEntity copy) {
        for (Plural each : differing(entity, copy)) {
            String role = each.type().getRole();
            if (!each.isChanged()) HibernateWarnings.ofKeptCollection(session, role);
        }
    }

    /** A collection that is not loaded can still remember its size. */
    private static void forgetSize(Plural plural) {
        if (plural.isLoaded() || plural.isChanged()) return;
        if (plural.value() instanceof PersistentCollection<?> collection) collection.postAction();
    }

    /** Returns the loaded collections whose elements are not those of the copy. */
    private List<Plural> differing(HibernateEntity entity, HibernateEntity copy) {
        List<Plural> own = entity.collections();
        if (copy == null) return own.stream().filter(Plural::isLoaded).toList();
        List<Plural> ofCopy = copy.collections();
        List<Plural> differing = new ArrayList<>();
        for (int i = 0; i < own.size(); i++) {
            Plural each = own.get(i);
            Object present = ofCopy.get(i).value();
            if (each.isLoaded() && !values.haveSameElements(each.type(), each.value(), present)) differing.add(each);
        }
        return differing;
    }

    private RefreshContext allButStale() {
        Set<Object> reloaded = Collections.newSetFromMap(new IdentityHashMap<>());
        stale.forEach(each -> reloaded.add(each.entity().object));
        RefreshContext handled = RefreshContext.create();
        for (HibernateEntity each : HibernateEntity.allOf(session)) {
            if (!reloaded.contains(each.object)) handled.add(each.object);
        }
        return handled;
    }

    /** An element of a kept collection stays, or the next flush would stumble over it. A change to it still fails. */
    private void detachDeleted() {
        if (deleted.isEmpty()) return;
        List<HibernateEntity> remaining = HibernateEntity.allOf(session);
        Set<Object> gone = Collections.newSetFromMap(new IdentityHashMap<>());
        deleted.forEach(each -> gone.add(each.object));
        remaining.removeIf(each -> gone.contains(each.object));
        Set<Object> kept = keptElements(remaining);
        deleted.stream().filter(each -> !kept.contains(each.object)).forEach(HibernateEntity::detach);
        for (HibernateEntity each : remaining) {
            if (!each.isManaged()) throw versions.refuse(each); // it has moved out of a deleted entity's collection
        }
    }

    private Set<Object> keptElements(List<HibernateEntity> owners) {
        Set<Object> elements = Collections.newSetFromMap(new IdentityHashMap<>());
        for (HibernateEntity owner : owners) {
            for (Plural each : owner.collections()) {
                if (isNamed(owner) || !each.isLoaded()) continue;
                Object all = each.value() instanceof Map<?, ?> map ? map.values() : each.value();
                if (all instanceof Collection<?> plain) plain.forEach(one -> elements.add(implementationOf(one)));
            }
        }
        return elements;
    }

    private static Object implementationOf(Object element) {
        return Hibernate.isInitialized(element) ? Hibernate.unproxy(element) : element;
    }
}
