// SPDX-License-Identifier: MIT
package holdfast;

import java.sql.Connection;
import java.sql.SQLException;
import java.util.ArrayList;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Set;
import javax.sql.DataSource;

/**
 * The rows of holdfast_guards that one transaction has locked, if Holdfast can see its end. On MySQL, the variable
 * {@code @holdfast_passed} lists them as the permission to write to protected tables. Neither a commit nor a rollback
 * resets that variable, so this class does.
 */
final class HeldRows {
    /** Those of the thread's transactions, including the suspended ones. */
    private static final ThreadLocal<List<HeldRows>> OPEN = ThreadLocal.withInitial(ArrayList::new);

    final Database database;
    /** The source of the connection. */
    final DataSource dataSource;

    /** Runs as soon as the transaction has ended. */
    Runnable atEnd = () -> {};

    /** The stamp of each guard, and the digest of each transaction lock. */
    private Set<String> entries = new LinkedHashSet<>();
    /** What holdfast_end expects at the start of the variable. It is empty unless holdfast_begin has put it there. */
    private String nonce = "";
    /** The driver's connection while it may have a permission, or else null. */
    private Connection permitted;

    /** The caller must see to it that {@link #end} is called, on this thread. */
    HeldRows(Connection connection, DataSource dataSource) {
        database = Database.single(connection);
        this.dataSource = dataSource;
        OPEN.get().add(this);
    }

    /** Returns those of this connection's transaction, or null if Holdfast cannot see its end. */
    static HeldRows of(Connection connection) {
        HeldRows known = find(connection);
        return known == null ? Framework.CURRENT.rowsOf(connection) : known;
    }

    /** Like {@link #of}, but it returns only those that exist already. */
    static HeldRows find(Connection connection) {
        for (HeldRows rows : OPEN.get()) {
            if (Wrappers.isSame(rows.database.connection, connection)) return rows;
        }
        return null;
    }

    static boolean existOnThread() {
        return !OPEN.get().isEmpty();
    }

    /** Tells whether another transaction of this thread has locked one of these rows in the same database. */
    boolean wouldWaitForOwnThread(List<String> digests) {
        return OPEN.get().stream()
                .filter(other -> other != this && other.hasAny(Set.copyOf(digests)))
                .anyMatch(other -> other.database.address().equals(database.address()));
    }

    private boolean hasAny(Set<String> digests) {
        return entries.stream().map(HeldRows::digestOf).anyMatch(digests::contains);
    }

    private static String digestOf(String entry) {
        return entry.contains("-") ? entry.split("-")[1] : entry;
    }

    /** Call it before a statement that may give a permission, because its reply may be lost. */
    void expectPermission() {
        if (database.isMysql && permitted == null) permitted = Wrappers.innermost(database.connection);
    }

    /** Notes rows that a routine has locked. Returns whether any of them is new. */
    boolean add(List<String> stampsOrDigests) {
        return entries.addAll(stampsOrDigests);
    }

    /** Notes the guard of a join, whose routine gives no permission by itself. */
    void addAndPermit(List<String> stamps) {
        if (!add(stamps) || !database.isMysql) return;
        expectPermission();
        String added = String.join(",", stamps);
        database.send("SELECT CONCAT_WS(',', @holdfast_passed, '" + added + "') INTO @holdfast_passed");
    }

    /** Notes that holdfast_begin has overwritten the variable, and puts the earlier rows back. */
    void afterBegin(String nonce, List<String> stamps) {
        this.nonce = nonce;
        add(stamps);
        if (entries.size() > stamps.size()) database.send("SELECT " + literal() + " INTO @holdfast_passed");
    }

    /** Tells whether holdfast_begin has run, and holdfast_end has not. */
    boolean hasBegun() {
        return !nonce.isEmpty();
    }

    boolean mayHavePermission() {
        return permitted != null;
    }

    /** Notes that the variable has been cleared. */
    void afterClear() {
        nonce = "";
        permitted = null;
    }

    /** Returns the argument of {@link #rollBackTo} for a savepoint that is set now. */
    int count() {
        return entries.size();
    }

    /** Forgets the later rows, which a rollback to a savepoint may have freed. */
    void rollBackTo(int count) {
        if (count >= entries.size()) return;
        entries = new LinkedHashSet<>(entries.stream().limit(count).toList());
        if (permitted != null) reducePermission(database, permitted, literal());
    }

    private String literal() {
        String text = nonce + String.join(",", entries);
        return text.isEmpty() ? "NULL" : "'" + text + "'";
    }

    /** Takes the whole permission back. It never fails, and may be repeated. */
    void revoke() {
        if (permitted != null) reducePermission(database, permitted, "NULL");
        afterClear();
    }

    /** Call it after the transaction's end, before the connection goes back to its pool. It may be repeated. */
    void end() {
        if (OPEN.get().remove(this)) atEnd.run();
        revoke();
    }

    /** Sets the variable to this expression. If that fails, it closes the driver's connection. */
    static void reducePermission(Database database, Connection driver, String expression) {
        try {
            database.send("SELECT " + expression + " INTO @holdfast_passed");
        } catch (RuntimeException e) {
            discard(driver);
        }
    }

    private static void discard(Connection connection) {
        try (connection) {
            connection.abort(Runnable::run);
        } catch (SQLException | RuntimeException e) {
            // The connection is broken already, and its next use says so.
        }
    }
}
