// SPDX-License-Identifier: MIT
package holdfast;

import holdfast.HibernateEntity.Plural;
import jakarta.persistence.OptimisticLockException;
import java.util.ArrayList;
import java.util.List;
import org.hibernate.collection.spi.PersistentCollection;
import org.hibernate.engine.spi.SessionImplementor;
import org.hibernate.type.Type;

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
    private final boolean refusesOutdated;
    private final HibernateVersions versions;
    private final HibernateValues values;
    private final List<HibernateStaleEntity> stale = new ArrayList<>();
    private final List<HibernateEntity> deleted = new ArrayList<>();
    /** Those that are stale or deleted, and must not be read again. */
    private final List<HibernateEntity> outdated = new ArrayList<>();
    /** Those that are stale, and keep their old values. */
    private final List<HibernateEntity> kept = new ArrayList<>();

    /** @param refusesOutdated false to leave an entity that would fail the call as it is */
    HibernateRefresh(SessionImplementor session, Refresh refresh, boolean refusesOutdated) {
        this.session = session;
        this.refresh = refresh;
        this.refusesOutdated = refusesOutdated;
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

    /** Returns the number of entities that it has read again. */
    int run() {
        boolean savesFirst = HibernateEntity.loadedIn(session).stream().anyMatch(this::mayHaveUnsavedElements);
        if (savesFirst && !saveChanges()) return 0;
        compare(HibernateEntity.loadedIn(session));
        if (refusesOutdated && !outdated.isEmpty()) throw versions.refuse(outdated.get(0));
        HibernateKeptEntities.watch(session, kept);
        if ((stale.isEmpty() && deleted.stream().allMatch(this::staysAsItIs)) || !saveChanges()) return 0;
        Runnable checkVersions = versions.watchEntities(); // Hibernate 7 also reloads what a cascade reaches
        HibernateHeldValues held = new HibernateHeldValues(session);
        HibernateDeletedEntities gone = new HibernateDeletedEntities(session, versions, deleted);
        gone.detach(each -> !staysAsItIs(each));
        HibernateStaleEntity.reload(stale, versions);
        held.restore();
        if (refusesOutdated) gone.requireNoReference();
        checkVersions.run();
        return stale.size();
    }

    /** A lock that names no class may be for any. */
    private boolean staysAsItIs(HibernateEntity entity) {
        return refusesOutdated && !refresh.classes().isEmpty() && !isNamed(entity);
    }

    private boolean isNamed(HibernateEntity entity) {
        return refresh.names(entity.object.getClass());
    }

    private boolean mayHaveUnsavedElements(HibernateEntity entity) {
        return isNamed(entity) && entity.collections().stream().anyMatch(each -> each.isLoaded() || each.isChanged());
    }

    private boolean saveChanges() {
        try {
            return new HibernateChanges(session).save(this::requireNoRival);
        } catch (OptimisticLockException e) {
            throw HibernateVersions.refuse(e);
        }
    }

    private void requireNoRival(HibernateEntity changed) {
        if (!changed.hasRival()) return;
        boolean isProtected = versions.protects(changed) || versions.protectsByValues(changed);
        throw isProtected ? versions.refuse(changed) : HibernateChanges.lostUpdate(changed);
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
        } else if (copy == null && (HibernateCopies.canRead(entity) || entity.readRow() == null)) {
            compareMissing(entity);
        } else if (isNamed(entity)) {
            entity.collections().forEach(HibernateRefresh::forgetSize);
            List<Plural> differing = differing(entity, copy);
            if (!isSame(entity, copy) || !differing.isEmpty()) stale.add(new HibernateStaleEntity(entity, differing));
        } else if (!isSame(entity, copy)) {
            compareUnnamed(entity, copy);
        } else if (refresh.classes().isEmpty()) {
            warnOfKeptCollections(entity, copy);
        }
    }

    /** The row is deleted, or hidden as by {@code @SQLRestriction}. The session's own change can hide it too. */
    private void compareMissing(HibernateEntity entity) {
        if (entity.isWritten() || new HibernateRestriction(entity).mayBeOwnWork()) return;
        if (versions.protectsByValues(entity)) {
            outdated.add(entity);
        } else {
            deleted.add(entity);
            if (staysAsItIs(entity)) kept.add(entity);
        }
    }

    private void compareUnnamed(HibernateEntity entity, HibernateEntity copy) {
        boolean isChanged =
                copy == null ? entity.hasRival() : new HibernateRivals(values, entity).haveChanged(copy.savedValues());
        if (!isChanged && (staysAsItIs(entity) || versions.protectsByValues(entity))) return;
        if (canKeep(entity) && !versions.protectsByValues(entity)) {
            kept.add(entity);
        } else if (isChanged && (versions.protectsByValues(entity) || wouldMixStates(entity, copy))) {
            outdated.add(entity);
        } else {
            stale.add(new HibernateStaleEntity(entity, List.of()));
        }
    }

    /** Hibernate would write the old values of an entity that it takes for changed. */
    private boolean canKeep(HibernateEntity entity) {
        return staysAsItIs(entity) && !entity.isWritten() && entity.dirtyAttributes().length == 0;
    }

    /** New values beside old elements would be a state that the database has never had. */
    private boolean wouldMixStates(HibernateEntity entity, HibernateEntity copy) {
        if (copy == null || entity.isWritten() || entity.persister.isVersioned()) return false;
        return !differing(entity, copy).isEmpty();
    }

    /** Only of a row that this transaction has written is it certain that no rival has made the rounded value. */
    private boolean isSame(HibernateEntity entity, HibernateEntity copy) {
        if (copy == null) return false;
        Type[] types = entity.persister.getPropertyTypes();
        return entity.isWritten()
                ? values.areSameButForRounding(types, entity.savedValues(), copy.savedValues())
                : values.areSame(types, entity.savedValues(), copy.savedValues());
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
            if (!each.isLoaded() || values.haveSameElements(each.type(), each.value(), present)) continue;
            boolean isOwn = entity.isWritten() && values.haveRoundedElements(each.type(), each.value(), present);
            if (!isOwn) differing.add(each);
        }
        return differing;
    }
}
