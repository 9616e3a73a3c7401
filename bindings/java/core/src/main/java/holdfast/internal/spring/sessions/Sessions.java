// SPDX-License-Identifier: MIT
package holdfast.internal.spring.sessions;

import holdfast.HoldfastException;
import holdfast.internal.base.Libraries;
import holdfast.internal.spring.thread.SpringThread;
import holdfast.internal.values.Refresh;
import java.sql.Connection;
import java.util.ArrayList;
import java.util.List;
import java.util.function.BooleanSupplier;
import java.util.function.Consumer;
import org.springframework.orm.jpa.EntityManagerHolder;
import org.springframework.transaction.support.TransactionSynchronization;
import org.springframework.transaction.support.TransactionSynchronizationManager;
import org.springframework.util.ClassUtils;

/**
 * The sessions of MyBatis and JPA that Spring has bound to the calling thread. They answer reads from their caches, and
 * delay writes. This class needs only spring-tx, and asks each {@link Orm} that the program has.
 */
public final class Sessions {
    private static final List<Orm> ORMS = findOrms();
    private static final boolean REPORTS_SAVEPOINTS =
            ClassUtils.hasMethod(TransactionSynchronization.class, "savepointRollback", Object.class);

    /** It marks a transaction that has a guard. Spring forgets it at the end, and during a suspension. */
    private static final TransactionSynchronization GUARDED = new TransactionSynchronization() {
        @Override
        public void beforeCommit(boolean readOnly) {
            if (!readOnly) requireCacheBypass();
        }
    };

    private Sessions() {}

    /** The classes are found by their names, because only they may need their libraries. */
    private static List<Orm> findOrms() {
        List<Orm> orms = new ArrayList<>();
        if (Libraries.HAS_MYBATIS) orms.add(Libraries.create(Orm.class, "spring.mybatis.MyBatisOrm"));
        if (Libraries.HAS_RECENT_HIBERNATE) orms.add(Libraries.create(Orm.class, "spring.hibernate.HibernateOrm"));
        return List.copyOf(orms);
    }

    private static List<EntitySession> bound() {
        return ORMS.stream().flatMap(each -> each.sessions().stream()).toList();
    }

    public static void afterBegin() {
        ORMS.forEach(Orm::afterBegin);
    }

    /** Keeps the sessions from answering with what they have read before the lock. */
    public static void refresh(Refresh refresh) {
        new SessionsReload(refresh).afterLock();
    }

    /** For the commit of a call of this thread. It is no rival, so Hibernate alone checks the versions. */
    public static void refreshAfterOwnCommit(Refresh refresh) {
        refresh(refresh, session -> session.refreshAfterOwnCommit(refresh));
    }

    static void refresh(Refresh refresh, Consumer<EntitySession> step) {
        if (refresh.isLockOnly() && refresh.classes().isEmpty()) return;
        if (Libraries.HAS_HIBERNATE && !Libraries.HAS_RECENT_HIBERNATE) requireKnown();
        refresh.classes().forEach(Sessions::requireEntity);
        clearQueryCaches();
        bound().forEach(step);
    }

    /** The program may catch the conflict, and go on with entities that are partly reloaded. Returns the conflict. */
    public static RuntimeException forbidCommit(RuntimeException conflict) {
        if (SpringThread.canObserveEnd()) SpringThread.forbidCommit(conflict);
        return conflict;
    }

    private static void requireEntity(Class<?> type) {
        if (ORMS.stream().anyMatch(each -> each.mayMap(type))) return;
        String text = "refresh names " + type.getName() + ", which is neither an entity of JPA nor a supertype of one; "
                + "name the entity's class, and read any other object again yourself under the lock";
        throw HoldfastException.of("HF_EINVALID", text);
    }

    /** Notes the sessions' entities, for the retries of a call. */
    static List<EntitySession.Earlier> watchEntities(Refresh refresh) {
        return bound().stream().map(each -> each.watchEntities(refresh)).toList();
    }

    /** The part of {@link #refresh} that sends nothing, and leaves entities alone. */
    public static void clearQueryCaches() {
        if (SpringThread.canObserveEnd()) TransactionSynchronizationManager.registerSynchronization(GUARDED);
        ORMS.forEach(Orm::clearCaches);
    }

    /** Sends the statements that wait in a batch. */
    public static void flushStatements() {
        ORMS.forEach(Orm::flushStatements);
    }

    /** Sends the changes of entities that the commit would send. */
    public static void flushEntities() {
        bound().forEach(EntitySession::flushBeforeCommit);
    }

    /** Tells whether each session of JPA is known to keep its connection beyond the commit. */
    public static boolean keepConnections() {
        return !hasUnknown() && bound().stream().allMatch(EntitySession::keepsConnection);
    }

    /** Tells whether a session occupies a connection, as after a read under open-in-view. */
    public static boolean occupyConnection() {
        return bound().stream().anyMatch(EntitySession::hasConnection);
    }

    /** Tells whether a session may have cached a value. */
    public static boolean mayHaveRead() {
        return ORMS.stream().anyMatch(Orm::mayHaveRead);
    }

    /** Describes the writes that the database has not seen yet. If two such lists differ, so do the writes. */
    public static List<Object> unsentWrites() {
        List<Object> writes = new ArrayList<>();
        ORMS.forEach(each -> writes.addAll(each.unsentWrites()));
        return writes;
    }

    /** Returns a test of whether the commit may send a write that the program has made since this call. */
    public static BooleanSupplier watchUnsentWrites() {
        List<BooleanSupplier> tests = ORMS.stream().map(Orm::watchUnsentWrites).toList();
        return () -> hasUnknown() || tests.stream().anyMatch(BooleanSupplier::getAsBoolean);
    }

    /** Tells whether entities have unsaved changes. */
    static boolean haveChanges() {
        return bound().stream().anyMatch(EntitySession::hasUnsavedChanges);
    }

    /** Runs a commit that must not save the changes of entities. */
    public static void withoutFlush(Runnable commit) {
        List<Runnable> undo = new ArrayList<>();
        try {
            bound().forEach(each -> undo.add(each.suspendFlush()));
            commit.run();
        } finally {
            undo.forEach(Runnable::run);
        }
    }

    /** Refuses a work that may have read from a second-level cache. */
    static void requireCacheBypass() {
        ORMS.forEach(Orm::requireCacheBypass);
    }

    /** Returns the bean, or a stand-in that reads past its second-level cache under a lock. */
    public static Object withCacheBypass(Object bean) {
        Object result = bean;
        for (Orm each : ORMS) result = each.withCacheBypass(result);
        return result;
    }

    /** Refuses a work that has changed entities outside its transaction. */
    public static void requireInTransaction() {
        bound().forEach(EntitySession::requireInTransaction);
    }

    /** Returns the session through which Spring commits the transaction, or null. */
    public static EntitySession committing() {
        return bound().stream().filter(EntitySession::commits).findFirst().orElse(null);
    }

    /** Returns the session that commits this connection, or null. */
    public static EntitySession committing(Connection connection) {
        return bound().stream()
                .filter(each -> each.commits(connection))
                .findFirst()
                .orElse(null);
    }

    /** Refuses a read-only transaction, whose commit would leave the changes of entities out. */
    public static void requireWritable() {
        bound().forEach(EntitySession::requireWritable);
    }

    private static boolean hasUnknown() {
        if (Libraries.HAS_RECENT_HIBERNATE) return ORMS.stream().anyMatch(Orm::hasOtherProvider);
        return Libraries.HAS_SPRING_JPA
                && !SpringThread.resources(EntityManagerHolder.class).isEmpty();
    }

    /** Refuses a provider of JPA whose caches {@link #refresh} cannot reach, and a Spring that is too old. */
    public static void requireKnown() {
        if (hasUnknown()) {
            throw HoldfastException.of(
                    "HF_ETRANSACTION",
                    "this provider of JPA could answer with values from before "
                            + "the lock; use Hibernate 6.6 or later");
        }
        if (!REPORTS_SAVEPOINTS) {
            String text = "this Spring is too old to report its savepoints; use Spring 6.2.5 or later";
            throw HoldfastException.of("HF_ETRANSACTION", text);
        }
    }

    public static boolean isGuarded() {
        return SpringThread.canObserveEnd()
                && TransactionSynchronizationManager.getSynchronizations().contains(GUARDED);
    }
}
