// SPDX-License-Identifier: MIT
package holdfast;

import org.springframework.orm.jpa.EntityManagerHolder;

/**
 * The sessions of MyBatis and JPA that Spring has bound to the calling thread. They answer reads from their caches, and
 * delay writes. This class needs only spring-tx, and asks those libraries that the program has.
 */
final class Sessions {
    private Sessions() {}

    /** Runs after a guard. It keeps the sessions from answering with what they have read before the lock. */
    static void refresh() {
        if (Libraries.HAS_MYBATIS) MyBatisSessions.clearCaches();
        if (Libraries.HAS_RECENT_HIBERNATE) HibernateSession.bound().forEach(HibernateSession::refresh);
    }

    static boolean haveUnsentWrites() {
        if (Libraries.HAS_MYBATIS && MyBatisSessions.haveBatch()) return true;
        return Libraries.HAS_RECENT_HIBERNATE && HibernateSession.bound().stream().anyMatch(HibernateSession::isDirty);
    }

    /** Refuses entities that were changed before the lock, since their new values may stem from stale ones. */
    static void requireUnchanged() {
        if (Libraries.HAS_RECENT_HIBERNATE) HibernateSession.bound().forEach(HibernateSession::requireUnchanged);
    }

    /** Refuses a work that has changed entities outside its transaction. */
    static void requireInTransaction() {
        if (Libraries.HAS_RECENT_HIBERNATE) HibernateSession.bound().forEach(HibernateSession::requireInTransaction);
    }

    /** Refuses a read-only transaction, whose commit would leave the changes of entities out. */
    static void requireWritable() {
        if (Libraries.HAS_RECENT_HIBERNATE) HibernateSession.bound().forEach(HibernateSession::requireWritable);
    }

    /** Refuses a provider of JPA whose caches {@link #refresh} cannot reach. */
    static void requireKnown() {
        int all = Libraries.HAS_SPRING_JPA ? SpringThread.resources(EntityManagerHolder.class).size() : 0;
        int known = Libraries.HAS_RECENT_HIBERNATE ? HibernateSession.bound().size() : 0;
        if (all > known) {
            throw HoldfastException.of("HF_ETRANSACTION", "this provider of JPA could answer with values from before "
                    + "the lock; use Hibernate 6 or later");
        }
    }
}
