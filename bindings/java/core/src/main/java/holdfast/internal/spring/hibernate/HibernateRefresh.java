// SPDX-License-Identifier: MIT
package holdfast.internal.spring.hibernate;

import holdfast.internal.spring.hibernate.HibernateEntity.Plural;
import holdfast.internal.spring.hibernate.HibernateFilters.Kind;
import holdfast.internal.values.Refresh;
import jakarta.persistence.OptimisticLockException;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.function.Consumer;
import org.hibernate.collection.spi.PersistentCollection;
import org.hibernate.engine.spi.SessionImplementor;
import org.hibernate.type.Type;

/**
 * What a lock does to a session. It compares the entities with their rows, and reads the stale ones again. A deleted
 * row is a conflict, and so is a new version, unless the lock names the class.
 */
final class HibernateRefresh {
    enum Occasion {
        AFTER_LOCK,
        /** Nothing may be written. */
        AHEAD_OF_LOCK,
        /** An entity that would fail a lock stays as it is. */
        AFTER_OWN_COMMIT
    }

    private final SessionImplementor session;
    private final Refresh refresh;
    private final Occasion occasion;
    private final Consumer<Runnable> atCommit;
    private final HibernateVersions versions;
    private final HibernateValues values;
    private final HibernateChanges changes;
    private final HibernateFilters filters;
    private final Map<HibernateEntity, HibernateStaleEntity> stale = new LinkedHashMap<>();
    /** The objects whose rows a rival has changed. */
    private final Set<Object> changed = HibernateValues.identitySet();

    /** @param atCommit gets the checks for the commit */
    HibernateRefresh(SessionImplementor session, Refresh refresh, Occasion occasion, Consumer<Runnable> atCommit) {
        this.session = session;
        this.refresh = refresh;
        this.occasion = occasion;
        this.atCommit = atCommit;
        versions = new HibernateVersions(session, refresh);
        values = new HibernateValues(session);
        changes = new HibernateChanges(session);
        filters = new HibernateFilters(session);
    }

    /** Returns false if unsaved changes have kept it from reloading all that is stale. */
    boolean run() {
        try {
            boolean savesFirst = covered().stream().anyMatch(this::mayHaveUnsavedElements);
            boolean isSaved = savesFirst && saveChanges();
            compare(covered(), isSaved);
            if (stale.isEmpty()) return isSaved || !savesFirst;
            if (!isSaved && !saveChanges()) return false;
            reload();
            return isSaved || !savesFirst;
        } finally {
            changes.putBack();
        }
    }

    private List<HibernateEntity> covered() {
        return HibernateEntity.loadedIn(session).stream()
                .filter(entity -> refresh.covers(entity.object.getClass()))
                .toList();
    }

    private boolean mayHaveUnsavedElements(HibernateEntity entity) {
        return entity.collections().stream().anyMatch(each -> each.isLoaded() || each.isChanged());
    }

    private boolean saveChanges() {
        try {
            return occasion == Occasion.AHEAD_OF_LOCK ? changes.setAside(versions) : changes.save(versions);
        } catch (OptimisticLockException e) {
            throw HibernateVersions.refuse(e);
        }
    }

    private void reload() {
        Runnable checkVersions = versions.watchEntities(); // Hibernate 7 also reloads what a cascade reaches
        HibernateHeldValues held = new HibernateHeldValues(session, atCommit);
        HibernateStaleEntity.reload(List.copyOf(stale.values()), versions, atCommit);
        held.restore();
        checkVersions.run();
    }

    private void compare(List<HibernateEntity> entities, boolean comparesElements) {
        if (entities.isEmpty()) return;
        try (HibernateCopies copies = new HibernateCopies(session)) {
            copies.read(entities);
            for (HibernateEntity each : entities) {
                HibernateEntity copy = copies.of(each);
                if (!compareRow(each, copy)) continue;
                each.collections().forEach(HibernateRefresh::forgetSize);
                if (comparesElements) compareCollections(each, copy);
            }
        }
        filters.findStale(changed, this::refuse)
                .forEach(each -> staleOf(each.owner).filtered().add(each));
    }

    /** Returns whether the entity may be read again. */
    private boolean compareRow(HibernateEntity entity, HibernateEntity copy) {
        if (versions.protects(entity)
                && !entity.isSameVersion(entity.version(), copy == null ? entity.readVersion() : copy.version())) {
            return refuse(entity);
        }
        if (copy == null && (HibernateCopies.canRead(entity) || entity.readRow() == null)) {
            // The row is deleted, or hidden as by @SQLRestriction. The session's own change can hide it too.
            return !entity.isWritten() && !new HibernateRestriction(entity).mayBeOwnWork() && refuse(entity);
        }
        if (copy != null && isSame(entity, copy)) return true;
        if (copy == null ? entity.hasRival() : new HibernateRivals(values, entity).haveChanged(copy.savedValues())) {
            if (versions.protectsByValues(entity)) return refuse(entity);
            changed.add(entity.object);
        }
        staleOf(entity);
        return true;
    }

    /** Only of a row that this transaction has written is it certain that no rival has made the rounded value. */
    private boolean isSame(HibernateEntity entity, HibernateEntity copy) {
        Type[] types = entity.persister.getPropertyTypes();
        return entity.isWritten()
                ? values.areSameButForRounding(types, entity.savedValues(), copy.savedValues())
                : values.areSame(types, entity.savedValues(), copy.savedValues());
    }

    private void compareCollections(HibernateEntity entity, HibernateEntity copy) {
        for (Plural each : entity.collections()) {
            if (!each.isLoaded()) continue;
            Kind kind = filters.add(entity, each);
            if (kind == Kind.FILTERED) continue;
            if (copy != null && values.haveSameElements(entity, each, copy.valueOf(each))) continue;
            if (kind == Kind.UNKNOWN) throw HibernateVersions.refuseUnknown(entity, each, filters.failure);
            staleOf(entity).whole().add(each);
        }
    }

    /** A collection that is not loaded can still remember its size. */
    private static void forgetSize(Plural plural) {
        if (plural.isLoaded() || plural.isChanged()) return;
        if (plural.value() instanceof PersistentCollection<?> collection) collection.postAction();
    }

    private HibernateStaleEntity staleOf(HibernateEntity entity) {
        return stale.computeIfAbsent(
                entity, key -> new HibernateStaleEntity(key, new ArrayList<>(), new ArrayList<>(), filters));
    }

    private boolean refuse(HibernateEntity entity) {
        if (occasion != Occasion.AFTER_OWN_COMMIT) throw versions.refuse(entity);
        return false;
    }
}
