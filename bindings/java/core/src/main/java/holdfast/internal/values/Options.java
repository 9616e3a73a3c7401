// SPDX-License-Identifier: MIT
package holdfast.internal.values;

import java.time.Duration;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.concurrent.TimeUnit;

/** Inside the client, the options of a call are a map. Most of its members go to the agent as they are. */
public final class Options {
    /** The member that makes a lease firm. The agent never sees it, and gets the request "keep" instead. */
    public static final String FIRM = "firmLease";

    /** The member that makes a store lazy. The store takes it out of hello, and the agent refuses it elsewhere. */
    public static final String LAZY = "lazy";

    /** The member that refuses a local store. It is taken out of hello too. */
    public static final String REQUIRE_SHARED = "requireShared";

    /** The member with the moment whose period a postponed call belongs to. The agent gets it as "age". */
    public static final String CALLED = "called";

    /** The member that leaves a job's wait for its grant to the agent, which ends that wait with the period. */
    public static final String WAITS_FOR_PERIOD = "waitsForPeriod";

    /** The member with the names of the transaction locks that a call of {@code Transactions} takes first. */
    public static final String LOCK_IN = "lockIn";

    /** The member with the names that a transaction lock shares. The agent refuses it. */
    public static final String SHARED_NAMES = "sharedNames";

    /** The member with which a call of {@code Transactions} that has no key sends no guard. */
    public static final String UNGUARDED = "unguarded";

    /** The member with the SHA-256 of a payload, in hexadecimal. */
    public static final String REQUEST = "request_sha256";

    public static final String POOL = "takeOverThrough";

    /** The member with a {@link Refresh}. The agent never sees it. */
    public static final String REFRESH = "refresh";

    /** The member of {@code Option.lockOnly}. The agent never sees it. */
    public static final String LOCK_ONLY = "lockOnly";

    private Options() {}

    public static boolean isLockOnly(Map<String, Object> options) {
        return options.containsKey(LOCK_ONLY);
    }

    public static List<String> sharedNamesOf(Map<String, Object> options) {
        return options.get(SHARED_NAMES) instanceof String[] names ? Arrays.asList(names) : List.of();
    }

    /** Rounds up, because 0 stands for the default. */
    public static long millis(Duration time) {
        long nanos = Math.max(TimeUnit.NANOSECONDS.convert(time), -Long.MAX_VALUE);
        return -Math.floorDiv(-nanos, 1_000_000);
    }

    /** A later lease replaces an earlier one of either kind. */
    public static void add(Map<String, Object> members, Map.Entry<String, Object> member) {
        if (member.getKey().equals("lease")) members.remove(FIRM);
        if (member.getKey().equals(FIRM)) members.put("lease", member.getValue());
        members.put(member.getKey(), member.getValue());
    }
}
