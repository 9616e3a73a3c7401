// SPDX-License-Identifier: MIT
package holdfast.internal.spring.hibernate;

import holdfast.internal.jdbc.Database;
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
import java.util.function.Supplier;
import org.hibernate.collection.spi.PersistentCollection;
import org.hibernate.engine.spi.SessionImplementor;
import org.hibernate.type.Type;

/**
 * What a lock does to a session. It compares the entities with their rows, and reads the stale ones again. Unless the
 * lock names the class, a rival's deletion is a conflict, and so is a version that {@link HibernateNewVersion} refuses.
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
    private final HibernateHistory history;
    private final HibernateOwnWork ownWork;
    private final HibernateSnapshot snapshot;
    private final Map<HibernateEntity, HibernateStaleEntity> stale = new LinkedHashMap<>();
    private final List<HibernateNewVersion> newVersions = new ArrayList<>();
    private final List<HibernateEntity> deleted = new ArrayList<>();
    /** The objects whose rows a rival has changed. */
    private final Set<Object> changed = HibernateValues.identitySet();

    /** The objects whose new versions are the program's own work. */
    private final Set<Object> ofOwnWork = HibernateValues.identitySet();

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
        history = HibernateInternals.historyOf(session);
        ownWork = new HibernateOwnWork(session);
        snapshot = new HibernateSnapshot(session);
    }

    /** Returns false if unsaved changes have kept it from reloading all that is stale. */
    boolean run() {
        List<HibernateEntity> loaded = covered();
        if (loaded.isEmpty()) return true;
        HibernateStart.requirePrepared(session.getFactory());
        session.doWork(connection -> history.noteTenant(session));
        if (loaded.stream().noneMatch(this::isNamed) && snapshot.canSpareReload(loaded)) return true;
        try {
            boolean savesFirst = loaded.stream().anyMatch(HibernateEntity::mayHaveUnsavedElements);
            boolean isSaved = savesFirst && saveChanges();
            compare(savesFirst ? covered() : loaded, isSaved); // a flush can add and remove entities
            boolean canReload = stale.isEmpty() || isSaved || saveChanges();
            deleted.forEach(this::forget);
            if (!canReload && occasion == Occasion.AFTER_LOCK) newVersions.forEach(each -> refuse(each.entity()));
            if (!canReload) return false;
            if (!stale.isEmpty()) reload();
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

    private boolean saveChanges() {
        try {
            return occasion == Occasion.AHEAD_OF_LOCK ? changes.setAside(versions) : changes.save(versions);
        } catch (OptimisticLockException e) {
            throw HibernateVersions.refuse(e);
        }
    }

    private void reload() {
        // Hibernate 7 also reloads what a cascade reaches.
        Runnable checkVersions = versions.watchEntities(ofOwnWork);
        Runnable checkReadOnly = changes.watchReadOnly(stale.keySet(), versions);
        Runnable checkLocked = snapshot.watchCascades();
        HibernateHeldValues held = new HibernateHeldValues(session, atCommit);
        HibernateStaleEntity.reload(List.copyOf(stale.values()), versions, atCommit);
        held.restore();
        List<HibernateEntity> changedAgain = new ArrayList<>();
        for (HibernateNewVersion each : newVersions) {
            if (!each.forbidWrites()) changedAgain.add(each.entity());
        }
        checkVersions.run();
        checkReadOnly.run();
        checkLocked.run();
        changedAgain.forEach(this::refuse);
    }

    private void forget(HibernateEntity entity) {
        entity.forget();
        versions.evictFromSharedCache(entity);
        String problem = "its row has been deleted; find the entity again under the lock";
        session.addEventListeners(new HibernateWriteCheck(entity, () -> entity.dirtyAttributes().length > 0, problem));
    }

    private void compare(List<HibernateEntity> entities, boolean comparesElements) {
        if (entities.isEmpty()) return;
        try (HibernateCopies copies = new HibernateCopies(session)) {
            copies.read(entities);
            for (HibernateEntity each : entities) {
                HibernateEntity copy = copies.of(each);
                if (!mayFollowSnapshot(each, copy) || !compareRow(each, copy)) continue;
                each.collections().forEach(HibernateRefresh::forgetSize);
                if (comparesElements) compareCollections(each, copy);
            }
        }
        filters.findStale(changed, this::refuse)
                .forEach(each -> staleOf(each.owner).filtered().add(each));
        stale.values().removeIf(each -> each.hasStaleCollections() && !mayReloadCollections(each.entity()));
        newVersions.stream()
                .map(HibernateNewVersion::entity)
                .filter(this::hasElementOfRival)
                .forEach(this::refuse);
    }

    /** The version of an owner also stands for its elements, which need none of their own. */
    private boolean hasElementOfRival(HibernateEntity owner) {
        if (ofOwnWork.contains(owner.object)) return false;
        return owner.collections().stream()
                .filter(Plural::isLoaded)
                .flatMap(each -> HibernateValues.elementsOf(each.value()).stream())
                .map(HibernateValues::implementationOf)
                .anyMatch(each -> changed.contains(each) && !ofOwnWork.contains(each));
    }

    private boolean mayFollowSnapshot(HibernateEntity entity, HibernateEntity copy) {
        if (!snapshot.mayBeAhead(entity) || (copy != null && isSame(entity, copy))) return true;
        return switch (snapshot.findLatest(entity)) {
            case SNAPSHOT -> true;
            case ENTITY -> false;
            case UNKNOWN -> refuse(() -> HibernateVersions.refuseSnapshot(entity));
        };
    }

    /** Where there is a snapshot, a locking read has also locked the gaps, so its collection has not changed since. */
    private boolean mayBeAheadOfSnapshot(Plural plural) {
        return history.isOfLockingRead(session, plural.value()) && session.doReturningWork(Database::hidesCommits);
    }

    /** A write that repeats the rival's would not show in a collection. */
    private boolean mayReloadCollections(HibernateEntity entity) {
        if (history.isOfOtherDatabase(entity) && !isNamed(entity)) return refuseGuess(entity);
        return ofOwnWork.contains(entity.object)
                || newVersions.stream().noneMatch(each -> each.entity() == entity)
                || refuse(entity);
    }

    /** Returns whether the entity may be read again. */
    private boolean compareRow(HibernateEntity entity, HibernateEntity copy) {
        if (!isKnownRow(entity, copy)) return refuseGuess(entity);
        if (versions.protects(entity)
                && !entity.isSameVersion(entity.version(), copy == null ? entity.readVersion() : copy.version())) {
            return copy == null ? followDeletion(entity) : followNewVersion(entity, copy);
        }
        if (copy == null && (HibernateCopies.canRead(entity) || entity.readRow() == null)) {
            // The row is deleted, or hidden as by @SQLRestriction. The session's own change can hide it too.
            if (entity.isWritten() || new HibernateRestriction(entity).mayBeOwnWork()) return false;
            return followDeletion(entity);
        }
        if (copy != null && isSame(entity, copy) && !entity.hasOldVersion()) return true;
        if (copy == null ? entity.hasRival() : new HibernateRivals(values, entity).haveChanged(copy.savedValues())) {
            if (versions.protectsByValues(entity)) return refuse(entity);
            if (entity.hasLostSavedValues()) return refuse(() -> HibernateVersions.refuseReadOnly(entity));
            changed.add(entity.object);
        }
        staleOf(entity);
        return true;
    }

    /** Tells whether the row with the entity's id is the one that it has come from, or makes no difference. */
    private boolean isKnownRow(HibernateEntity entity, HibernateEntity copy) {
        boolean isInDoubt = history.isOfOtherDatabase(entity) || history.isOfNativeQuery(entity);
        if (!isInDoubt || isNamed(entity)) return true;
        if (!history.isOfOtherDatabase(entity) && history.hasWritten(entity)) return true; // Hibernate has saved to it
        if (copy == null) return !HibernateCopies.canRead(entity) && !entity.hasRival();
        return !values.areKnownToDiffer(entity.persister.getPropertyTypes(), entity.savedValues(), copy.savedValues());
    }

    private boolean followDeletion(HibernateEntity entity) {
        if (!isNamed(entity) && !ownWork.explains(entity, null)) return refuse(entity);
        deleted.add(entity);
        return false;
    }

    private boolean followNewVersion(HibernateEntity entity, HibernateEntity copy) {
        if (occasion == Occasion.AFTER_OWN_COMMIT) return refuse(entity);
        if (isSame(entity, copy)) return true; // an earlier lock has followed it
        if (entity.isLaterThan(copy)) return refuse(entity); // a cache may be ahead of the snapshot
        HibernateNewVersion next = HibernateNewVersion.of(session, entity, copy);
        if (next == null || ownWork.isOfInnerTransaction(entity, copy)) {
            if (!ownWork.explains(entity, copy)) return refuse(entity);
            if (entity.hasLostSavedValues()) throw HibernateVersions.refuseReadOnly(entity);
            ofOwnWork.add(entity.object);
            if (!entity.isReadOnly()) next = HibernateNewVersion.ofOwnWork(session, entity, copy);
        }
        if (next != null) newVersions.add(next);
        changed.add(entity.object);
        versions.evictFromSharedCache(entity);
        staleOf(entity);
        return true;
    }

    private boolean isNamed(HibernateEntity entity) {
        return refresh.names(entity.object.getClass());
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
            if (!each.isLoaded() || mayBeAheadOfSnapshot(each)) continue;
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
        return refuse(() -> versions.refuse(entity));
    }

    private boolean refuse(Supplier<RuntimeException> error) {
        if (occasion != Occasion.AFTER_OWN_COMMIT) throw error.get();
        return false;
    }

    private boolean refuseGuess(HibernateEntity entity) {
        String source = history.isOfOtherDatabase(entity) ? "from another database or schema" : "by a native query";
        return refuse(() -> HibernateVersions.refuseGuess(entity, source));
    }
}
