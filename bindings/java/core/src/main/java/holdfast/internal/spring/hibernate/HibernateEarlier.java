// SPDX-License-Identifier: MIT
package holdfast.internal.spring.hibernate;

import holdfast.HoldfastException;
import holdfast.internal.spring.sessions.EntitySession;
import holdfast.internal.values.Refresh;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.stream.IntStream;
import org.hibernate.engine.spi.SessionImplementor;
import org.hibernate.type.Type;

/**
 * The part of {@code EarlierEntities} for one session. A repeated work may read the detached entities, so they are
 * brought up to date. If it changed them, it would commit without those changes.
 */
final class HibernateEarlier implements EntitySession.Earlier {
    private final SessionImplementor session;
    private final HibernateVersions versions;
    private final HibernateValues values;
    private final List<State> all = new ArrayList<>();
    private final List<Runnable> checks = new ArrayList<>();

    /** An entity before the first attempt. The contents show a change inside one of its values. */
    private record State(HibernateEntity entity, Object version, Object[] values, List<Object> contents) {}

    HibernateEarlier(SessionImplementor session, Refresh refresh) {
        this.session = session;
        versions = new HibernateVersions(session, refresh);
        values = new HibernateValues(session);
        for (HibernateEntity each : HibernateEntity.loadedIn(session)) {
            Object version = versions.protects(each) ? each.version() : null;
            all.add(new State(each, version, each.values(), contents(each, each.values())));
        }
    }

    /** The caller does not repeat its checks, so a new version is a conflict here too. */
    @Override
    public void renew() {
        checks.clear();
        List<State> detached =
                all.stream().filter(each -> each.entity.entry() == null).toList();
        if (detached.isEmpty()) return;
        try (HibernateCopies copies = new HibernateCopies(session)) {
            copies.read(
                    detached.stream().filter(this::isCovered).map(State::entity).toList());
            for (State each : detached) {
                if (isCovered(each)) renew(each, copies.of(each.entity));
                else reset(each, each.values.clone());
            }
        }
    }

    private boolean isCovered(State state) {
        return versions.refresh().covers(state.entity.object.getClass());
    }

    private void renew(State state, HibernateEntity copy) {
        HibernateEntity entity = state.entity;
        if (copy == null && entity.readRow() == null) throw versions.refuse(entity);
        if (state.version != null
                && !entity.isSameVersion(state.version, copy == null ? entity.readVersion() : copy.version())) {
            throw versions.refuse(entity);
        }
        Object[] given = state.values.clone();
        Type[] types = entity.persister.getPropertyTypes();
        Object[] row = copy == null ? new Object[0] : copy.values();
        for (int i = 0; i < row.length; i++) {
            Object present = row[i];
            if (HibernateChanges.hasAssociation(types[i]) || given[i] == HibernateValues.UNFETCHED) continue;
            if (present == HibernateValues.UNFETCHED || !values.canCompare(types[i], present)) continue;
            if (!values.content(types[i], present).equals(state.contents.get(i))) given[i] = present;
        }
        reset(state, given);
    }

    /** Gives the entity these values, and watches for a change. */
    private void reset(State state, Object[] given) {
        HibernateEntity entity = state.entity;
        entity.persister.setValues(entity.object, given);
        List<?> contents = List.of(contents(entity, given), contents(entity, state.values));
        checks.add(() -> {
            boolean isSame = Arrays.equals(given, entity.values())
                    && contents.equals(List.of(contents(entity, given), contents(entity, state.values)));
            if (isSame && !mayRepeatChange(state)) return;
            String text = "the repeated work has changed " + entity + ", which the rollback had detached; "
                    + "a work with retries must load its entities itself";
            throw HoldfastException.of("HF_ETRANSACTION", text);
        });
    }

    /**
     * A change that an earlier attempt has made inside a value does not show when the work makes it again. So the work
     * must have changed that attribute in an entity that it has loaded itself.
     */
    private boolean mayRepeatChange(State state) {
        Object own = session.getPersistenceContextInternal().getEntity(state.entity.key);
        List<Object> ofDetached = contents(state.entity, state.values);
        List<Object> ofOwn =
                own == null ? state.contents : contents(state.entity, state.entity.persister.getValues(own));
        return IntStream.range(0, ofOwn.size())
                .anyMatch(i -> !ofDetached.get(i).equals(state.contents.get(i))
                        && ofOwn.get(i).equals(state.contents.get(i)));
    }

    @Override
    public void requireNoLostChange() {
        checks.forEach(Runnable::run);
    }

    private List<Object> contents(HibernateEntity entity, Object[] attributes) {
        return values.contents(entity.persister.getPropertyTypes(), attributes);
    }
}
