// SPDX-License-Identifier: MIT
package holdfast.internal.jdbc;

import holdfast.HoldfastException;

/** MySQL answers a statement beyond max_allowed_packet by closing the connection, so a large one is checked first. */
public final class Packets {
    private static final int LARGE_STATEMENT = 128 * 1024;

    private Packets() {}

    /** Refuses a statement of at least this size that carries a result, if it is too large for the server. */
    public static void requireRoom(Database database, int size) {
        if (!database.isMysql || size < LARGE_STATEMENT) return;
        String limit = database.send("SELECT @@max_allowed_packet AS v");
        if (limit == null || size < Long.parseLong(limit)) return;
        throw HoldfastException.of(
                "HF_EINVALID",
                "the result needs a statement of " + size + " bytes, but max_allowed_packet is " + limit
                        + "; return a smaller result, or raise that setting of the server");
    }
}
