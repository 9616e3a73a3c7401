// SPDX-License-Identifier: MIT
package holdfast.internal.guards;

import holdfast.HoldfastException;
import holdfast.internal.base.Utf8;
import holdfast.internal.jdbc.Database;
import holdfast.internal.jdbc.SqlErrors;
import holdfast.internal.jdbc.Wrappers;
import java.lang.System.Logger.Level;
import java.sql.Connection;
import java.sql.SQLException;
import java.util.ArrayList;
import java.util.Collection;
import java.util.List;

/**
 * What one call or one transaction has put into MySQL's variable {@code @holdfast_passed}, which is the permission to
 * write to protected tables. Neither a commit nor a rollback resets that variable, so this class does, with the steps
 * of src/transaction/transaction-locks.md. On PostgreSQL it stays empty.
 */
public final class Permission {
    private static final String NONE = "-";
    /** The length of a list that the triggers of protected tables search quickly without an index. */
    private static final int UNINDEXED_MAX = 8192;

    // The second argument of holdfast_end_work.
    private static final int NO_PROOF = 0;
    private static final int PROOF_BEFORE_COMMIT = 1;
    private static final int PROOF_AFTER_WORK = 2;

    private final Database database;
    private final List<Entry> entries = new ArrayList<>();
    /** Whether holdfast_begin may have set the variable, and holdfast_end has not cleared it. */
    private boolean hasBegun;
    /** The driver's connection, which a pool's wrapper no longer tells after it is closed. */
    private Connection driver;

    /**
     * One call of holdfast_begin_work.
     *
     * @param rows the stamps of a guard, or the digests of a lock
     * @param catalog the database of those rows, which the work may leave
     */
    private record Entry(String tag, List<String> rows, String catalog) {}

    Permission(Database database) {
        this.database = database;
    }

    /**
     * Takes transaction locks.
     *
     * @param stamps those that the transaction has guarded for these names
     * @param permits whether the lock gives a permission, which the caller must then end
     */
    void lock(List<String> digests, List<String> shared, List<String> stamps, long wait, boolean permits) {
        if (permits) begin(LockedRows.entriesOf(digests, shared), digests, shared, stamps, wait);
        else database.send(beginning(NONE, digests, shared, stamps, wait));
    }

    /** Follows the guard of a join, whose routine gives neither a permission nor a proof. */
    void addGuard(List<String> digests, List<String> stamps) {
        begin(stamps, digests, List.of(), stamps, 0);
    }

    /** Permits what was locked before the transaction's scope. That scope has its own proof, and ends this too. */
    public void addLocked(List<String> digests) {
        if (!database.isMysql || digests.isEmpty()) return;
        String tag = LockIn.newTag();
        String list = String.join(",", digests);
        byte[] entry = Utf8.encode("[" + tag + "," + list + "]");
        database.execute("SELECT CONCAT_WS(_binary'', @holdfast_passed, ?) INTO @holdfast_passed", entry);
        if (list.length() > UNINDEXED_MAX) database.send("CALL holdfast_index('" + tag + "', '" + list + "', TRUE)");
    }

    private void begin(List<String> rows, List<String> digests, List<String> shared, List<String> stamps, long wait) {
        keepDriver();
        Entry entry = new Entry(LockIn.newTag(), rows, database.catalog());
        try {
            database.send(beginning(entry.tag, digests, shared, stamps, wait));
        } catch (RuntimeException e) {
            takeBack(List.of(entry), e);
            throw e;
        }
        entries.add(entry);
    }

    private static String beginning(
            String tag, List<String> digests, List<String> shared, List<String> stamps, long wait) {
        String guarded = stamps.isEmpty() ? NONE : String.join(",", stamps);
        String call = LockIn.beginning(tag, digests, shared);
        return "CALL " + call + ", '" + guarded + "', " + wait + ", " + (tag.equals(NONE) ? 0 : 1) + ")";
    }

    /**
     * Takes the permission back, and fails unless the transaction has kept its first lock.
     *
     * @param keepsSavepoints false if a savepoint from before that lock may have been released
     */
    void prove(boolean keepsSavepoints) {
        if (!entries.isEmpty()) end(List.copyOf(entries), keepsSavepoints ? PROOF_AFTER_WORK : PROOF_BEFORE_COMMIT);
    }

    /** Takes back the entries of all other rows than these, which are given as stamps or digests. */
    void retain(Collection<String> rows) {
        takeBack(entries.stream().filter(entry -> !rows.containsAll(entry.rows)).toList(), null);
    }

    /** Takes the whole permission back. It never fails, and may be repeated. The reason may be null. */
    public void revoke(Throwable reason) {
        if (hasBegun) clear(reason);
        else takeBack(List.copyOf(entries), reason);
        afterClear();
    }

    private void takeBack(List<Entry> some, Throwable reason) {
        try {
            if (!some.isEmpty()) end(some, NO_PROOF);
        } catch (HoldfastException.Retry e) {
            discard(e, reason); // Galera has rolled back, and the caller would go on without its earlier writes
        } catch (RuntimeException e) {
            if (reason != null) reason.addSuppressed(e);
        }
    }

    private void end(List<Entry> some, int proof) {
        entries.removeAll(some);
        String tags = String.join(",", some.stream().map(Entry::tag).toList());
        String call = "CALL holdfast_end_work('" + tags + "', " + proof + ")";
        try {
            database.inCatalog(some.get(0).catalog, () -> database.sendPromptly(call));
        } catch (RuntimeException e) {
            if (!SqlErrors.isRefusal(e, "LK010")) clear(e);
            throw SqlErrors.explainProof(e);
        }
    }

    private void clear(Throwable reason) {
        try {
            database.sendPromptly("SELECT NULL INTO @holdfast_passed");
        } catch (RuntimeException e) {
            discard(e, reason);
        }
    }

    private void discard(RuntimeException failure, Throwable reason) {
        String text = "a connection is closed, because it may have kept a lock's permission: " + failure.getMessage();
        if (reason != null) reason.addSuppressed(failure);
        else System.getLogger("holdfast").log(Level.WARNING, text);
        try (Connection connection = driver) {
            connection.abort(Runnable::run);
        } catch (SQLException | RuntimeException e) {
            // The connection is broken already, and its next use says so.
        }
    }

    /** Call it before holdfast_begin, whose reply may be lost. */
    void beforeBegin() {
        keepDriver();
        hasBegun = true;
    }

    /** Notes that the variable is empty. */
    void afterClear() {
        hasBegun = false;
        entries.clear();
    }

    /** Tells whether there is a permission that no holdfast_end will clear. */
    public boolean mustEnd() {
        return !hasBegun && !entries.isEmpty();
    }

    private void keepDriver() {
        if (driver == null) driver = Wrappers.innermost(database.connection);
    }
}
