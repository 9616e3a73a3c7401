// SPDX-License-Identifier: MIT
package holdfast.internal.transactions;

import holdfast.HoldfastException;
import holdfast.internal.base.Deadline;
import holdfast.internal.counts.Tally;
import holdfast.internal.guards.LockIn;
import holdfast.internal.jdbc.Database;
import holdfast.internal.values.Mark;
import holdfast.internal.values.Names;
import holdfast.internal.values.Options;
import holdfast.internal.values.Refresh;
import java.util.ArrayList;
import java.util.Collection;
import java.util.HashMap;
import java.util.HashSet;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;

/** The checked arguments of one call of {@code Transactions}. */
public final class Terms {
    private static final Set<String> OF_LOCKS =
            Set.of("wait", "fair", "lease", Options.FIRM, "maxHold", "minHold", "note");
    private static final Set<String> OF_CLIENT = Set.of(Options.REFRESH, Options.LOCK_ONLY);
    private static final long KEEP_MIN = 100;

    final List<String> names;
    /** Null for a call without a key. */
    final Mark mark;

    /** Whether the running attempt will be repeated after HF_RETRY. */
    boolean mayRetry;

    private final Map<String, Object> options;
    private final Set<String> joinedNames = new HashSet<>();
    /** The transaction locks that the work of an earlier attempt was refused. */
    private final Set<String> refusedLocks = new HashSet<>();
    /** The end of all waits, which the time of the work postpones. It is null without a limit. */
    private Deadline limit;

    public Terms(Collection<String> names, Mark mark, Map<String, Object> options) {
        this.names = List.copyOf(names);
        this.mark = mark;
        this.options = options;
        limit = Database.limitOf(options);
        boolean hasLock = !names.isEmpty() || options.containsKey(Options.LOCK_IN);
        require(hasLock || mark != null, "a transaction needs the name of a lock, or a key");
        this.names.forEach(Names::check);
        options.keySet().forEach(this::checkOption);
        require(mark == null || mark.keep() >= KEEP_MIN, "keep must be at least 100 ms");
        require(retries() >= 0, "retries must not be negative");
    }

    private void checkOption(String name) {
        String option = "the option " + (name.equals(Options.REQUEST) ? "request" : name);
        switch (name) {
            case "wait",
                    "retries",
                    Options.CALLED,
                    Options.WAITS_FOR_PERIOD,
                    Options.LOCK_IN,
                    Options.UNGUARDED,
                    Options.REFRESH,
                    Options.LOCK_ONLY -> {}
            case Options.SHARED_NAMES -> require(options.containsKey(Options.LOCK_IN), "only lockIn has shared names");
            case Options.REQUEST, "keep", "every" -> require(mark != null, option + " needs a key; call once()");
            case "zone", "offset", "period", "tries" -> require(isPeriodic(), option + " needs the option every");
            default -> {
                require(OF_LOCKS.contains(name), option + " does not apply to a transaction");
                require(needsStore(), option + " needs the name of a lock");
            }
        }
    }

    private static void require(boolean condition, String message) {
        if (!condition) throw HoldfastException.of("HF_EINVALID", message);
    }

    boolean isPeriodic() {
        return options.containsKey("every");
    }

    public boolean isGuarded() {
        return !options.containsKey(Options.UNGUARDED);
    }

    boolean needsStore() {
        return !names.isEmpty() || isPeriodic();
    }

    /** A release would cost a fair lock its turn, and would not free a lock with minHold. */
    boolean mayGiveWay() {
        return !options.containsKey("fair") && limitOf(options, "minHold") == Long.MAX_VALUE;
    }

    public Refresh refresh() {
        return Refresh.of(options);
    }

    int retries() {
        return (Integer) options.getOrDefault("retries", 0);
    }

    /** Returns the shorter of a fixed lease and maxHold, or Long.MAX_VALUE without either. */
    long timeLimit() {
        return timeLimit(options);
    }

    public static long timeLimit(Map<String, Object> options) {
        return Math.min(limitOf(options, "lease"), limitOf(options, "maxHold"));
    }

    private static long limitOf(Map<String, Object> options, String option) {
        return options.get(option) instanceof Long limit && limit > 0 ? limit : Long.MAX_VALUE;
    }

    /** Returns how long the next wait in the database may last, in milliseconds. */
    long databaseWait() {
        return limit == null ? Database.WAIT : limit.rest();
    }

    /** Adds milliseconds to the limit, for time that was no wait. */
    void postponeLimit(long millis) {
        if (limit != null) limit = new Deadline(limit.from(), limit.millis() + millis);
    }

    /** Returns the request for the transaction locks of one attempt, or null if the call has none. */
    LockIn newLockIn(Tally tally) {
        String[] own = (String[]) options.get(Options.LOCK_IN);
        if (own == null && refusedLocks.isEmpty()) return null;
        Set<String> all = new LinkedHashSet<>(own == null ? List.of() : List.of(own));
        all.addAll(refusedLocks);
        return new LockIn(all, Options.sharedNamesOf(options), databaseWait(), null, tally, refresh());
    }

    /**
     * Lets a retry take these transaction locks before its work, where no snapshot can hide their holders. It leaves
     * out the names that it has from the store, whose guards such a lock would make stale.
     */
    public void noteRefusedLocks(Collection<String> refused) {
        if (!mayRetry || !isGuarded()) return;
        refusedLocks.addAll(refused);
        refusedLocks.removeAll(namesToTake());
    }

    /** Returns the names that the next attempt takes before it begins. */
    List<String> namesToTake() {
        List<String> all = new ArrayList<>(names);
        joinedNames.stream().filter(name -> !names.contains(name)).forEach(all::add);
        return all;
    }

    /**
     * Lets a retry take these names together with its own, so that it meets neither a deadlock nor an old snapshot
     * again. One grant has all of them, so they must agree in their options. Returns whether a retry will take them.
     */
    public boolean noteJoin(Collection<String> joined, Map<String, Object> request) {
        boolean agrees = OF_LOCKS.stream()
                .allMatch(name -> name.equals("wait") || Objects.equals(options.get(name), request.get(name)));
        if (!mayRetry || !agrees || names.size() + joinedNames.size() + joined.size() > Names.COUNT_MAX) return false;
        joinedNames.addAll(joined);
        refusedLocks.removeAll(joined);
        if (options.get("wait") instanceof Long own && request.get("wait") instanceof Long inner && inner > own) {
            options.put("wait", inner);
            postponeLimit(inner - own);
        }
        return true;
    }

    /** Returns the options of the agent's "mutex". */
    Map<String, Object> ofMutex() {
        Map<String, Object> request = withRestOfWait();
        request.keySet().removeIf(name -> !OF_LOCKS.contains(name) && !OF_CLIENT.contains(name));
        return request;
    }

    /** Returns the options of the agent's "once". */
    Map<String, Object> ofJob() {
        Map<String, Object> request = withRestOfWait();
        if (mark.keep() > Mark.STORE_KEEP_MAX) request.put("keep", Mark.STORE_KEEP_MAX);
        request.keySet().removeAll(Set.of("retries", Options.LOCK_IN, Options.SHARED_NAMES, Options.REFRESH));
        return request;
    }

    private Map<String, Object> withRestOfWait() {
        Map<String, Object> request = new HashMap<>(options);
        if (limit != null) request.put("wait", limit.rest());
        return request;
    }

    /** Keeps the call in the period in which it began. Otherwise a late retry would use up the next period. */
    void stayIn(String period) {
        options.put("period", period);
    }
}
