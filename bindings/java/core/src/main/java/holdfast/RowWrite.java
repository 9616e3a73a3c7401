// SPDX-License-Identifier: MIT
package holdfast;

import java.sql.SQLException;
import javax.sql.DataSource;

/**
 * What a lock has written into its row of holdfast_guards. A rollback undoes that write, so it proves the lock on a
 * schema of MySQL that lacks holdfast_leave.
 */
record RowWrite(Database database, String digest, long uses, long databaseCrc) {
    /** The bits that name the holder's connection. */
    private static final long SIGNATURE = 0xffff_ffffL << 26;

    /** The highest bits of the count, which a difference has if the count has gone down. */
    private static final long DECREASE = 3L << 23;

    private static final long NO_ROW = -1;

    /** Returns null if the account may not read the table, or if a proxy does not know it. */
    static RowWrite read(Database database, DataSource source, String digest) {
        Routine reading = new Routine("holdfast_guards", source, database.connection);
        if (reading.wasMissing()) return null;
        try {
            RowWrite write = latest(database, digest);
            return write.uses == NO_ROW ? null : write;
        } catch (HoldfastException e) {
            if (!(e.getCause() instanceof SQLException cause) || !isDenial(cause)) throw e;
            reading.noteMissing();
            return null;
        }
    }

    private static boolean isDenial(SQLException error) {
        return String.valueOf(error.getSQLState()).startsWith("42");
    }

    private static RowWrite latest(Database database, String digest) {
        String values = "CONCAT(COALESCE(MAX(uses), " + NO_ROW + "), ' ', CRC32(DATABASE()))";
        String sql = "SELECT " + values + " FROM holdfast_guards WHERE name = _binary'" + digest + "'";
        String[] numbers = database.send(sql).split(" ");
        return new RowWrite(database, digest, Long.parseLong(numbers[0]), Long.parseLong(numbers[1]));
    }

    /** If the work has chosen another database, the row is out of reach, and nothing speaks against the lock. */
    private boolean isUndone() {
        try {
            RowWrite now = latest(database, digest);
            if (now.databaseCrc != databaseCrc) return false;
            return now.uses == NO_ROW || ((now.uses ^ uses) & SIGNATURE) != 0 || ((now.uses - uses) & DECREASE) != 0;
        } catch (HoldfastException e) {
            if (!SqlErrors.isOutOfReach(e)) throw e;
            return false;
        }
    }

    /** Rolls back and fails unless the row still has this write, and perhaps later ones of the same connection. */
    void require() {
        if (!isUndone()) return;
        String rest = database.isAutoCommit()
                ? "its later writes may have committed by themselves"
                : "all that it has not committed is rolled back";
        String text = "the work has lost the lock, as by a deadlock that it caught; " + rest;
        HoldfastException loss = HoldfastException.of("HF_ETRANSACTION", text);
        database.forbidWrites(loss);
        throw loss;
    }
}
