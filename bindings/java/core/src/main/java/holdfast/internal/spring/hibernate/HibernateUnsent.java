// SPDX-License-Identifier: MIT
package holdfast.internal.spring.hibernate;

import java.util.ArrayList;
import java.util.List;
import java.util.stream.IntStream;
import org.hibernate.engine.spi.EntityEntry;
import org.hibernate.engine.spi.SessionImplementor;
import org.hibernate.type.ComponentType;
import org.hibernate.type.Type;

/** The changes that a session had not sent at one moment. Noting them runs no callback and no cascade. */
final class HibernateUnsent {
    private final SessionImplementor session;
    private final HibernateValues values;
    private final List<Object> earlier;

    HibernateUnsent(SessionImplementor session) {
        this.session = session;
        values = new HibernateValues(session);
        earlier = describe();
    }

    /** Tells whether the session may have a change to send that it did not have at that moment. */
    boolean mayHaveGrown() {
        return session.isDirty() && (earlier.isEmpty() || !earlier.equals(describe()));
    }

    /** The list is empty if a further change might not show in it. */
    private List<Object> describe() {
        List<Object> changes = new ArrayList<>();
        try {
            for (var each : session.getPersistenceContextInternal().reentrantSafeEntityEntries()) {
                EntityEntry entry = each.getValue();
                HibernateEntity entity = new HibernateEntity(session, each.getKey(), entry);
                if (entity.mayHaveUnsavedElements()) return List.of();
                if (HibernateEntity.hasRow(entry) && entity.dirtyAttributes().length == 0) continue;
                Type[] types = entity.persister.getPropertyTypes();
                Object[] present = entity.values();
                if (!showChanges(types, present)) return List.of();
                changes.add(List.of(entry, entry.getStatus(), values.contents(types, present)));
            }
        } catch (RuntimeException e) {
            return List.of(); // the program may still complete that entity
        }
        return changes;
    }

    private boolean showChanges(Type[] types, Object[] present) {
        return IntStream.range(0, types.length).allMatch(i -> showsChange(types[i], present[i]));
    }

    /** A cascade may save an entity that the session does not know yet. */
    private boolean showsChange(Type type, Object value) {
        if (value == null || value == HibernateValues.UNFETCHED || type.isCollectionType()) return true;
        if (type instanceof ComponentType embedded)
            return showChanges(embedded.getSubtypes(), embedded.getPropertyValues(value));
        return values.canCompare(type, value) && (!type.isEntityType() || session.contains(value));
    }
}
