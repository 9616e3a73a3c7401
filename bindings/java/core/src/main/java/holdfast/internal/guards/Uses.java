// SPDX-License-Identifier: MIT
package holdfast.internal.guards;

import holdfast.internal.base.Utf8;
import holdfast.internal.jdbc.Database;
import java.util.HashMap;
import java.util.List;
import java.util.Map;

/** The counts of the guards and locks that some names had at one moment, on MySQL. See src/guards/formats.md. */
final class Uses {
    private static final String QUERY = "SELECT uses FROM holdfast_guards WHERE name = ?";
    /** The bits of the column that each guard and each lock raises by 1. */
    private static final long COUNT = (1 << 24) - 1;
    /** Readers set this bit, and only the first of them counts. */
    static final long HAS_HAD_READERS = 1 << 25;

    private final Database database;
    private final Map<String, Long> byDigest = new HashMap<>();

    /** This read opens the transaction's snapshot. */
    Uses(Database database, List<String> digests) {
        this.database = database;
        digests.forEach(digest -> byDigest.computeIfAbsent(digest, key -> read(QUERY, key)));
    }

    /**
     * Tells whether the caller's own writes are the only ones since. It has locked those rows, so this read neither
     * waits nor opens a snapshot.
     *
     * @param writes has a digest once for each write of its row
     */
    boolean haveGainedOnly(List<String> writes) {
        Map<String, Long> expected = new HashMap<>(byDigest);
        writes.forEach(digest -> expected.merge(digest, 1L, Long::sum));
        return expected.entrySet().stream().allMatch(each -> {
            long uses = read(QUERY + " LOCK IN SHARE MODE", each.getKey());
            boolean mayMissReader = (uses & HAS_HAD_READERS) != 0 && writes.contains(each.getKey());
            return !mayMissReader && ((uses - each.getValue()) & COUNT) == 0;
        });
    }

    /** Tells whether the transaction's present snapshot shows the same count. */
    boolean isSameInSnapshot(String digest) {
        return byDigest.get(digest) == read(QUERY, digest);
    }

    /** With a list of names, the server might scan a small table, and so lock the rows of other names. */
    private long read(String query, String digest) {
        Long uses = database.query(query, row -> row.getLong(1), (Object) Utf8.encode(digest));
        return uses == null ? 0 : uses;
    }
}
