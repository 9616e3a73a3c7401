// SPDX-License-Identifier: MIT
package holdfast.internal.spring.hibernate;

import holdfast.HoldfastException;
import holdfast.internal.spring.thread.SpringThread;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.function.Consumer;
import org.hibernate.engine.spi.SessionImplementor;
import org.hibernate.type.ComponentType;
import org.hibernate.type.Type;

/**
 * The mutable values of a session's entities, such as an embeddable, a converted value or a map of JSON. The program
 * may hold one while a reload replaces it, and Hibernate would not see a later change to it.
 */
final class HibernateHeldValues {
    private final SessionImplementor session;
    private final HibernateValues values;
    private final Consumer<Runnable> atCommit;
    private final List<Held> all = new ArrayList<>();

    private record Held(HibernateEntity entity, int attribute, Object value) {
        Type type() {
            return entity.persister.getPropertyTypes()[attribute];
        }

        Object present() {
            return entity.persister.getValues(entity.object)[attribute];
        }
    }

    /** Notes the values before a reload. */
    HibernateHeldValues(SessionImplementor session, Consumer<Runnable> atCommit) {
        this.atCommit = atCommit;
        this.session = session;
        values = new HibernateValues(session);
        for (HibernateEntity each : HibernateEntity.loadedIn(session)) {
            if (each.isReadOnly()) continue;
            Type[] types = each.persister.getPropertyTypes();
            Object[] present = each.persister.getValues(each.object);
            for (int i = 0; i < types.length; i++) {
                if (present[i] == null || present[i] == HibernateValues.UNFETCHED) continue;
                boolean isMutable = types[i].isMutable() && !types[i].isAssociationType();
                if (isMutable) all.add(new Held(each, i, present[i]));
            }
        }
    }

    /** Puts back each value that equals its replacement. A later change to any other fails the commit. */
    void restore() {
        for (Held each : all) {
            if (!each.entity.isManaged() || each.present() == each.value) continue;
            if (values.isSame(each.type(), each.value, each.present())
                    && adoptCollections(each.type(), each.value, each.present())) {
                each.entity.persister.setValue(each.entity.object, each.attribute, each.value);
            } else if (SpringThread.canWrite()) {
                watch(each);
            }
        }
    }

    /** Gives an embeddable the collections of its replacement. Returns false if it cannot take them. */
    private static boolean adoptCollections(Type type, Object earlier, Object present) {
        if (!(type instanceof ComponentType embedded)) return true;
        Type[] types = embedded.getSubtypes();
        Object[] parts = embedded.getPropertyValues(earlier);
        Object[] ofPresent = embedded.getPropertyValues(present);
        for (int i = 0; i < types.length; i++) {
            if (!adoptCollections(types[i], parts[i], ofPresent[i])) return false;
            if (!types[i].isCollectionType() || parts[i] == ofPresent[i]) continue;
            if (earlier == null || earlier instanceof Record) return false;
            parts[i] = ofPresent[i];
            embedded.setPropertyValues(earlier, parts);
        }
        return true;
    }

    private void watch(Held held) {
        Object copy = held.type().deepCopy(held.value, session.getFactory());
        if (!values.isSame(held.type(), copy, held.value)) return; // nothing would tell a change
        atCommit.accept(() -> {
            if (values.isSame(held.type(), copy, held.value) || isSavedAnyway(held)) return;
            String name = held.entity.persister.getPropertyNames()[held.attribute];
            throw changedAfterReload(held.entity.persister.getEntityName() + "." + name);
        });
    }

    /** The program may have given the value, or a copy of it, to an entity again. */
    private boolean isSavedAnyway(Held held) {
        return values.isSame(held.type(), held.value, held.present())
                || Arrays.stream(session.getPersistenceContextInternal().reentrantSafeEntityEntries())
                        .flatMap(each ->
                                Arrays.stream(each.getValue().getPersister().getValues(each.getKey())))
                        .anyMatch(value -> value == held.value);
    }

    static RuntimeException changedAfterReload(String attribute) {
        String text = "rolled back, because a lock has read " + attribute + " again, and the object from before the "
                + "lock was changed afterwards; call its getter again after the lock";
        return HoldfastException.of("HF_ETRANSACTION", text);
    }
}
