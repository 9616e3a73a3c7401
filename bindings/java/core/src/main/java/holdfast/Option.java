// SPDX-License-Identifier: MIT
package holdfast;

import holdfast.internal.values.Mark;
import holdfast.internal.values.Names;
import holdfast.internal.values.Options;
import holdfast.internal.values.Refresh;
import java.time.Duration;
import java.time.ZoneId;
import java.time.ZoneOffset;
import java.util.Arrays;
import java.util.HashMap;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import javax.sql.DataSource;

/**
 * Changes how one call behaves. Each static method returns one option, and says which calls take it. "A lock" there
 * means each call that takes a lock, including a semaphore, {@link Store#once} and a transaction with names. "Work that
 * is done once" means {@link Store#once}, {@link Transactions#once} and {@link Jdbc#onceIn}.
 *
 * <p>A call refuses an option that does not apply to it, or whose value is out of range, with the code
 * {@code HF_EINVALID}. If an option is given twice, the later one counts. Times are rounded up to a millisecond.
 */
public final class Option {

    final Map.Entry<String, Object> member;

    Option(String name, Object value) {
        member = Map.entry(
                name, value instanceof Duration time ? Options.millis(time) : Objects.requireNonNull(value, name));
    }

    static Map<String, Object> collect(Option... options) {
        Map<String, Object> members = new HashMap<>();
        for (Option option : options) option.addTo(members);
        return members;
    }

    void addTo(Map<String, Object> members) {
        Options.add(members, member);
    }

    /**
     * Sets the default lease, which the agent renews for each lock that has no fixed lease. If a machine dies, its
     * locks stay taken for at most this time. A JVM that is paused for half of this time can lose its locks: with the
     * default of 30 s, a pause of 15 s is enough.
     *
     * @param time from 100 ms to 366 days. The default is 30 s
     * @return an option for {@link Store#open(String, Option...)}
     */
    public static Option watchdog(Duration time) {
        return new Option("watchdog", time);
    }

    /**
     * Lets a service start while its store is down. The store then starts its agent and connects at its first use, and
     * not when it is opened. A wrong URL, a wrong password or a missing agent also shows only then.
     *
     * <p>While the store is unreachable, an acquisition whose wait has a limit tries to connect four times a second. At
     * that limit it fails with {@code HF_EUNREACHABLE} or {@code HF_ENOQUORUM}. An attempt that has begun runs to its
     * end, which takes up to the URL's server timeout, unless an interrupt or a close ends the wait.
     *
     * <p>Any other call tries once. So does a wait without a limit, so that a wrong URL cannot make it hang. Concurrent
     * calls share one attempt, and after a failure the next call tries again.
     *
     * @return an option for {@link Store#open(String, Option...)}
     */
    public static Option lazy() {
        return new Option(Options.LAZY, true);
    }

    /**
     * Refuses SQLite and {@code memory:} with {@code HF_EUNSUPPORTED}, because they exclude no other machine. Use it in
     * production, so that a missing {@code $HOLDFAST_STORE} does not give each machine its own locks. With
     * {@link #lazy}, each call that uses such a store fails.
     *
     * @return an option for {@link Store#open(String, Option...)}
     */
    public static Option requireShared() {
        return new Option(Options.REQUIRE_SHARED, true);
    }

    /**
     * Limits the sum of the call's waits: for the store's locks, in the database, and over retries. The work's own time
     * does not count. At the limit, the call fails with {@link HoldfastException.Busy}. By default a call waits for a
     * store's lock without a limit, and for another transaction in the database for 10 s. With the Spring Boot starter,
     * a store's lock also gets only 10 s if the caller's transaction may have written, locked a row or kept a lock,
     * or if a transaction of this program keeps that lock beyond its unlock.
     *
     * @param time the longest wait. With zero or less, the call tries once
     * @return an option for any call that waits
     */
    public static Option waitAtMost(Duration time) {
        return new Option("wait", Math.max(Options.millis(time), 0));
    }

    /**
     * Gives a transaction lock further names, which it locks shared. Such readers exclude only the exclusive holders of
     * a name, and get no permission to write to a protected table. A name that is given in both ways is exclusive. With
     * this option, the collection of the exclusive names may be empty.
     *
     * @param names all shared names of the call
     * @return an option for {@link Jdbc#lockIn}
     */
    public static Option shared(String... names) {
        return new Option(Options.SHARED_NAMES, names.clone());
    }

    /**
     * Lets a waiter for a transaction lock end a silent holder on MySQL, which takes a second connection. PostgreSQL
     * needs no such option. Nor does a transaction of Spring or of {@link Transactions}: it looks for the holder on its
     * own connection after it has ended, so that the next call passes.
     *
     * <p>If the wait ends, the call borrows a connection and looks for a silent holder. If that ends one, it waits
     * for one more second. If the pool gives no connection within a second, the call fails with
     * {@link HoldfastException.Busy}, and the look follows as soon as a connection is free. Now and then, a call also
     * prunes expired rows through the pool, in the background. Without this option, it takes the pool with which
     * the program has called {@link Transactions#installGuards}.
     *
     * @param pool a data source of the same database
     * @return an option for {@link Jdbc#lockIn}
     */
    public static Option takeOverThrough(DataSource pool) {
        return new Option(Options.POOL, pool);
    }

    /**
     * Lets a lock accept a new {@code @Version} or a deleted row of these classes of JPA entities. Name a class only if
     * the program decides nothing on its entities before the lock. Under the lock, {@code find} returns null for a
     * deleted one, and a change or removal of the earlier object fails.
     *
     * <p><b>With or without this option,</b> each new lock gives the entities of Spring's session the values that a new
     * query would give them. A collection keeps the filter of its fetch join or {@code @Filter}, and the elements that
     * the session has added or changed.
     *
     * <p><b>If a class is not named,</b> an entity with a new version gets its new values, and a write to it fails with
     * Spring's {@code ObjectOptimisticLockingFailureException}, which {@link #retries} does not repeat. The lock itself
     * fails with that exception if the row is deleted, or if the work could repeat the rival's write unnoticed. That is
     * so if the rival has set a primitive, a small number, an enum, a null, an association or a mutable value, unless
     * its column is not {@code updatable}, or has changed a loaded collection. With {@code @OptimisticLocking}, any
     * change fails the lock. A row that somebody else has hidden behind {@code @SQLRestriction} counts as deleted.
     *
     * <p><b>Your own change of the row is no conflict</b> if Hibernate has sent it in a bulk statement of the same
     * transaction, or, with the starter, has saved the entity in an inner transaction. To recognise a bulk statement's
     * change, the lock reads the committed rows on a second connection of the pool, for which it waits one second.
     * After any other SQL of your own, or a bulk statement between two locks, refresh or detach the entity.
     *
     * <p><b>An entity from a native query or from another database</b> may not belong to the row with its id. If the
     * two differ, the lock fails with {@code HF_ETRANSACTION}, unless the class is named.
     *
     * <p><b>An unsaved change survives,</b> and the lock may flush it. If somebody else has changed the same attribute,
     * the call fails: with Spring's exception if a version protects the entity, and otherwise with {@code HF_RETRY}.
     * A change of an entity that was loaded read-only fails the call if anything else in that entity is stale.
     *
     * <p>A collection whose elements have changed is a new object, and so is an embeddable, a converted value or a map
     * of JSON whose content has changed. So call a getter such as {@code account.getEntries()} after the lock. If you
     * change the earlier object, the commit fails with {@code HF_ETRANSACTION}.
     *
     * <p><b>The comparison costs</b> one query for each class, each kind of loaded collection and each filter, and
     * calls {@code @PostLoad} on a copy of each entity. An entity with an association in its id costs up to three
     * queries of its own. A lock reads the rows of all entities, unless the transaction has done so in the same
     * snapshot. So in a long loop, give each lock {@link #lockOnly} and refresh its entity yourself. Taking a lock
     * again leaves the entities alone.
     *
     * @param classes entity classes or their supertypes
     * @return an option for an exclusive lock, for {@link Transactions} and for {@link Jdbc#lockIn}
     */
    public static Option refresh(Class<?>... classes) {
        return new Option(Options.REFRESH, new Refresh(Set.copyOf(Arrays.asList(classes)), false));
    }

    /**
     * Makes a lock only a lock, as in Redisson. Give it to a lock that protects no rows, such as that of a cache or of
     * an access token. <b>If a transaction does write under such a lock, and unlocks before its commit, updates can be
     * lost.</b>
     *
     * <ul>
     *   <li>The lock ends at its unlock, even inside a transaction that has written under it.
     *   <li>No transaction gets a guard for it, and none is refused because of it.
     *   <li>It reloads only the entities that {@link #refresh} names, and without that option clears no cache.
     *   <li>A wait without {@link #waitAtMost} has no limit, even inside a transaction.
     * </ul>
     *
     * <p>On a call that exists to protect its transaction, the option only limits what is reloaded. So a transaction
     * lock keeps its proof and its default wait, and {@link Transactions} and {@code SpringGuards.join} keep the guard.
     *
     * @return an option for a lock, for {@link Transactions} and for {@link Jdbc#lockIn}
     */
    public static Option lockOnly() {
        return new Option(Options.LOCK_ONLY, true);
    }

    /**
     * Serves the waiters in the order of their arrival, even if that is not the store's default.
     *
     * @return an option for a lock
     */
    public static Option fair() {
        return new Option("fair", true);
    }

    /**
     * Asks for a fixed lease, which is not renewed. Only {@link Grant#extend} prolongs it. The lock can end sooner if
     * the JVM is paused for half of the {@linkplain #watchdog default lease}, which means for 15 s unless you have
     * changed it. {@link #firmLease} asks for a lease that outlasts such a pause.
     *
     * @param time from 100 ms to 366 days
     * @return an option for a lock
     */
    public static Option lease(Duration time) {
        return new Option("lease", time);
    }

    /**
     * Asks for a fixed lease that lasts to its end even if the JVM is paused, as a lease does in Redisson. A JVM that
     * hangs therefore blocks the name for the whole lease. If the JVM dies, the agent still frees the name at once.
     *
     * @param time from 100 ms to 366 days
     * @return an option for a lock
     */
    public static Option firmLease(Duration time) {
        return new Option(Options.FIRM, time);
    }

    /**
     * Ends the grant after this time at the latest, so that work which hangs cannot keep the name for ever. Until then
     * the grant is renewed.
     *
     * @param time from 100 ms to 366 days
     * @return an option for a lock
     */
    public static Option maxHold(Duration time) {
        return new Option("maxHold", time);
    }

    /**
     * Keeps the name taken for at least this time, counted from the moment of the grant. With 5 s, a lock that is
     * released after 1 s stays busy for another 4 s. With {@link Store#once}, the option applies only to a run that
     * fails, so it spaces out the tries.
     *
     * @param time up to 366 days
     * @return an option for a lock
     */
    public static Option minHold(Duration time) {
        return new Option("minHold", time);
    }

    /**
     * Describes the holder to callers that find the name busy, and in {@link Store#holders}.
     *
     * @param text any text. Only its first 95 bytes are kept
     * @return an option for a lock
     */
    public static Option note(String text) {
        return new Option("note", Names.beginningOf(text));
    }

    /**
     * Takes several permits together.
     *
     * @param permits up to the semaphore's limit. The default is 1
     * @return an option for {@link Store#semaphore}
     */
    public static Option weight(int permits) {
        return new Option("weight", permits);
    }

    /**
     * Sets how long work is remembered as done. The mark of a period lasts at least as long as that period.
     *
     * @param time at least 100 ms. A mark in a database, as of {@link Transactions#once}, lasts for ever by default,
     *     unless the work has {@link #every}. {@link Store#once} needs this option or {@code every}, and keeps
     *     a mark for at most 366 days
     * @return an option for work that is done once
     */
    public static Option keep(Duration time) {
        return new Option("keep", time);
    }

    /**
     * Remembers the work as done for ever, which only a mark in a database can do.
     *
     * @return an option for {@link Transactions#once} and {@link Jdbc#onceIn}
     */
    public static Option keepForever() {
        return new Option("keep", Mark.FOREVER);
    }

    /**
     * Gives the work up after this many runs without a success. Later callers get the code {@code HF_GAVE_UP}.
     *
     * @param count the most runs. By default there is no limit
     * @return an option for {@link Store#once}, and for {@link Transactions#once} with {@link #every}
     */
    public static Option tries(int count) {
        return new Option("tries", count);
    }

    /**
     * After {@code HF_STALE} or {@code HF_RETRY}, pauses briefly and repeats the whole call with a new lock. The work
     * must be safe to run again after a rollback.
     *
     * @param count the most repetitions. The default is 0
     * @return an option for {@link Transactions}
     */
    public static Option retries(int count) {
        return new Option("retries", count);
    }

    /**
     * Gives the work's payload, which is its content, such as an order's amount. A later call with the same name or key
     * gets {@code HF_MISMATCH} if it has another payload, or none. Error messages call the payload a "request".
     *
     * @param body the payload: any number of bytes, of which only a digest is stored
     * @return an option for work that is done once
     */
    public static Option request(byte[] body) {
        return new Option(Options.REQUEST, Mark.sha256(body));
    }

    /**
     * Does the work once in each period. A call belongs to the period in which it begins, and waits at most until that
     * period ends, unless it has {@link #waitAtMost} or {@link #period}. Give {@link #jvmZone} or
     * {@link #zone} too, because periods follow the host's time zone by default. A call with neither option fails with
     * {@code HF_EINVALID} if the JVM's zone differs from the host's. On Windows, Java cannot make that comparison.
     *
     * @param period a cron expression such as "0 3 * * 1-5", for a period from each scheduled time to the next; or
     *     "minute", "hour", "day", "week", "month", "quarter", "year", or a length such as "15m"
     * @return an option for {@link Store#once} and {@link Transactions#once}
     */
    public static Option every(String period) {
        return new Option("every", period);
    }

    /**
     * Sets the time zone of the periods. The default is the host's. If a job that has run before gets another zone, its
     * labels shift, so that one period may run twice or not at all.
     *
     * @param zone a region such as {@code Europe/Berlin}, or an offset
     * @return an option for work with {@link #every}
     */
    public static Option zone(ZoneId zone) {
        return new Option("zone", nameOf(zone));
    }

    private static String nameOf(ZoneId zone) {
        ZoneId normalized = zone.normalized();
        return normalized.equals(ZoneOffset.UTC) ? "UTC" : normalized.getId();
    }

    /**
     * Makes the periods follow the JVM's present default time zone, as {@code @Scheduled} and {@code LocalDate.now()}
     * do. A call fails with {@code HF_EINVALID} if the zone of the job's last run gives a cron expression other times.
     *
     * @return an option for work with {@link #every}
     */
    public static Option jvmZone() {
        return new Option("zone", "default:" + nameOf(ZoneId.systemDefault()));
    }

    /**
     * Makes each period begin this much later. Give a daily job that is scheduled for 02:00 an offset of 2 hours, so
     * that its day lasts from 02:00 to 02:00.
     *
     * @param time less than one period. A negative time makes them begin earlier
     * @return an option for work with {@link #every}
     */
    public static Option offset(Duration time) {
        return new Option("offset", time);
    }

    /**
     * Selects another period than the current one, for example to make up a day that was missed.
     *
     * @param label such as "2026-03-29", as {@link Grant#period} returns it
     * @return an option for work with {@link #every}
     */
    public static Option period(String label) {
        return new Option("period", label);
    }
}
