// SPDX-License-Identifier: MIT
package holdfast;

import static holdfast.SpringWarnings.caller;

import java.lang.System.Logger.Level;
import java.util.Collections;
import java.util.Map;
import java.util.Set;
import java.util.WeakHashMap;
import java.util.concurrent.ConcurrentHashMap;
import org.hibernate.engine.spi.SessionImplementor;

/** Warns of what a lock has done to entities. Each persistence unit gets each warning once. */
final class HibernateWarnings {
    private static final String REMEDY =
            "; set " + HibernateRefresh.SETTING + "=true, and name the classes that each lock is for in its refresh";
    private static final Map<Object, Set<String>> GIVEN = Collections.synchronizedMap(new WeakHashMap<>());

    private HibernateWarnings() {}

    static void ofNewVersion(SessionImplementor session, String entity) {
        String text = "has read %s again, with a new version, so that @Version no longer protects a check from before "
                + "the lock. That can repeat work such as a refund";
        warn(session, text + REMEDY, entity);
    }

    static void ofDroppedCollection(SessionImplementor session, String role) {
        String text = "has dropped the loaded collection %s. It is read again without the filter of any fetch join, "
                + "and changes to the earlier collection object are not saved";
        warn(session, text + REMEDY, role);
    }

    static void ofKeptCollection(SessionImplementor session, String role) {
        String text = "has kept the loaded collection %s, whose elements differ from the database's. That is right "
                + "after a filtered fetch join, and otherwise stale; "
                + "name the classes that the lock is for in its refresh";
        warn(session, text, role);
    }

    static void ofManyLocks(SessionImplementor session, int reloads) {
        String text = "is one of many in its transaction, which have read %s entities again; take all names first in "
                + "one call, such as TransactionLocker.lockIn(names) or SpringGuards.join(store, names)";
        warn(session, text, reloads);
    }

    private static void warn(SessionImplementor session, String format, Object subject) {
        Set<String> given = GIVEN.computeIfAbsent(session.getFactory(), factory -> ConcurrentHashMap.newKeySet());
        if (!given.add(format)) return;
        System.getLogger("holdfast").log(Level.WARNING, "The lock in " + caller() + " " + format.formatted(subject));
    }
}
