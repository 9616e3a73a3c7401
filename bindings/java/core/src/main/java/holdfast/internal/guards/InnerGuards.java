// SPDX-License-Identifier: MIT
package holdfast.internal.guards;

import holdfast.internal.jdbc.Database;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;

/**
 * The guards that a thread has sent to MySQL while one of its transactions was suspended. That transaction's snapshot
 * may hide them, but they are no rivals. See src/guards/mysql/snapshots.md.
 */
public final class InnerGuards {
    /** In the order of their commits. */
    private final Map<Name, List<Span>> spans = new HashMap<>();

    private record Name(String address, String digest) {
        Name(Database database, String stamp) {
            this(database.address(), LockedRows.digestOf(stamp));
        }
    }

    /** How one transaction has raised a row's count of guards. It has the row locked meanwhile. */
    public static final class Span {
        private final Database database;
        private final String stamp;
        private final Name name;
        private final long from;
        /** Null unless the guard has lasted until the transaction's end. */
        private Long to;

        /** Call it right after the transaction's first guard of this stamp. */
        public Span(Database database, String stamp) {
            this.database = database;
            this.stamp = stamp;
            name = new Name(database, stamp);
            from = RowWatch.countBeforeGuard(database, stamp);
        }

        /** Call it just before the transaction ends. */
        public void end() {
            to = RowWatch.countUnder(database, stamp);
        }
    }

    /** Notes a transaction that has ended. An unknown outcome is no commit, and so looks like a rival's. */
    public void add(Span span, boolean hasCommitted) {
        List<Span> ofName = spans.computeIfAbsent(span.name, name -> new ArrayList<>());
        if (hasCommitted && span.to != null) ofName.add(span);
    }

    boolean haveLocked(Database database, String stamp) {
        return !spans.isEmpty() && spans.containsKey(new Name(database, stamp));
    }

    /** Returns the count to which the inner transactions have raised this one, with no other holder in between. */
    long countAfter(Database database, String stamp, long seen) {
        long count = seen;
        for (Span span : spans.get(new Name(database, stamp))) {
            if (span.from == count) count = span.to;
        }
        return count;
    }
}
