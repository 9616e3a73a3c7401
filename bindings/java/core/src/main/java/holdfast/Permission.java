// SPDX-License-Identifier: MIT
package holdfast;

import java.lang.System.Logger.Level;
import java.sql.Connection;
import java.sql.SQLException;
import java.util.ArrayList;
import java.util.Collection;
import java.util.List;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.stream.Stream;

/**
 * What one call or one transaction has put into MySQL's variable {@code @holdfast_passed}, which is the permission to
 * write to protected tables. Neither a commit nor a rollback resets that variable, so this class does, with the steps
 * of docs/internals/transaction-locks.md. On PostgreSQL it stays empty.
 */
final class Permission {
    private static final String NONE = "-";
    /** The stack of a parser limits how many entries one statement can remove. */
    private static final int NESTING_MAX = 16;

    // The second argument of holdfast_leave.
    private static final String NO_PROOF = "false";
    private static final String PROOF = "true";
    /** It also refuses a commit inside the work. */
    private static final String PROOF_WITHOUT_END = "2";

    private static final AtomicBoolean MUST_WARN_OF_END = new AtomicBoolean(true);

    private final Database database;
    private final List<Entry> entries = new ArrayList<>();
    /** Whether holdfast_begin may have set the variable, and holdfast_end has not cleared it. */
    private boolean hasBegun;
    /** The driver's connection, which a pool's wrapper no longer tells after it is closed. */
    private Connection driver;

    /** One part of the variable. */
    private final class Entry {
        final String tag;
        final List<String> digests;
        final List<String> stamps;
        /** The work may move the connection to a database that lacks the routines. */
        final String catalog = database.catalog();
        /** Null if holdfast_enter has added the entry, and else its text. */
        String text;

        boolean isGuard;

        Entry(String tag, List<String> digests, List<String> stamps) {
            this.tag = tag;
            this.digests = digests;
            this.stamps = stamps;
            keepDriver();
        }

        /** Returns SQL for the whole entry. Only the server knows the text of one that holdfast_enter has added. */
        String expression() {
            if (text != null) return text;
            String start = "_binary'[" + tag + "'";
            String middle = "SUBSTRING_INDEX(SUBSTRING_INDEX(@holdfast_passed, " + start + ", -1), _binary']', 1)";
            return "CONCAT(" + start + ", " + middle + ", _binary']')";
        }

        boolean isAmong(Collection<String> rows) {
            return rows.containsAll(isGuard ? stamps : digests);
        }
    }

    Permission(Database database) {
        this.database = database;
    }

    /**
     * Takes transaction locks.
     *
     * @param stamps those that the transaction has guarded for these names
     * @param permits whether the lock gives a permission, which the caller must then end
     */
    void lock(List<String> digests, List<String> stamps, long wait, boolean permits) {
        enter(new Entry(permits ? Scope.newNonce() : NONE, digests, stamps), wait);
    }

    /** Follows the guard of a join, whose routine gives neither a permission nor a proof. */
    void addGuard(List<String> digests, List<String> stamps) {
        Entry entry = new Entry(Scope.newNonce(), digests, stamps);
        entry.isGuard = true;
        if (hasBegun) append(entry);
        else enter(entry, 0);
    }

    /** Permits what was locked before the transaction's scope, which has a proof of its own. */
    void addLocked(List<String> digests) {
        if (database.isMysql) append(new Entry(Scope.newNonce(), digests, List.of()));
    }

    private void enter(Entry entry, long wait) {
        String stamps = entry.stamps.isEmpty() ? NONE : String.join(",", entry.stamps);
        String arguments = String.join("', '", entry.tag, String.join(",", entry.digests), stamps);
        try {
            database.send("CALL holdfast_enter('" + arguments + "', " + wait + ")");
        } catch (RuntimeException e) {
            takeBack(List.of(entry), e);
            throw e;
        }
        if (!entry.tag.equals(NONE)) entries.add(entry);
    }

    /** Adds an entry inside the scope of holdfast_begin, which needs no proof from holdfast_leave. */
    private void append(Entry entry) {
        Stream<String> parts =
                Stream.of(List.of(entry.tag), entry.stamps, entry.digests).flatMap(List::stream);
        entry.text = "_binary'[" + String.join(",", parts.toList()) + "]'";
        entries.add(entry);
        database.send("SELECT CONCAT_WS(_binary'', @holdfast_passed, " + entry.text + ") INTO @holdfast_passed");
    }

    /** Takes the permission back, and fails unless the transaction has kept its first lock. */
    void prove(TransactionOwner owner) {
        if (entries.isEmpty()) return;
        boolean mayHaveEnded = owner == TransactionOwner.CALLER;
        try {
            leave(List.copyOf(entries), mayHaveEnded ? PROOF : PROOF_WITHOUT_END);
        } catch (RuntimeException e) {
            boolean hasLeft = Stream.of("LK008", "LK010", "LK016").anyMatch(code -> SqlErrors.isRefusal(e, code));
            if (hasLeft) entries.clear();
            revoke(e);
            if (!mayHaveEnded || !SqlErrors.isRefusal(e, "LK016")) throw e;
            if (MUST_WARN_OF_END.getAndSet(false)) warn(SqlErrors.firstLine(e.getCause()));
        }
    }

    /** Takes back the entries of all other rows than these, which are given as stamps or digests. */
    void retain(Collection<String> rows) {
        takeBack(entries.stream().filter(entry -> !entry.isAmong(rows)).toList(), null);
    }

    /** Takes the whole permission back. It never fails, and may be repeated. The reason may be null. */
    void revoke(Throwable reason) {
        if (hasBegun) orDiscard(() -> database.send("SELECT NULL INTO @holdfast_passed"), reason);
        else takeBack(List.copyOf(entries), reason);
        afterClear();
    }

    private void takeBack(List<Entry> some, Throwable reason) {
        orDiscard(() -> remove(some), reason);
        entries.removeAll(some);
    }

    private void remove(List<Entry> some) {
        leave(some, NO_PROOF);
        cutOut(some.stream().filter(entry -> entry.text != null).toList());
    }

    private void cutOut(List<Entry> some) {
        for (int start = 0; start < some.size(); start += NESTING_MAX) {
            List<Entry> part = some.subList(start, Math.min(start + NESTING_MAX, some.size()));
            String rest = "@holdfast_passed";
            for (Entry entry : part) rest = "REPLACE(" + rest + ", " + entry.expression() + ", _binary'')";
            database.send("SELECT NULLIF(" + rest + ", _binary'') INTO @holdfast_passed");
            entries.removeAll(part);
        }
    }

    private void leave(List<Entry> some, String proof) {
        List<Entry> entered = some.stream().filter(entry -> entry.text == null).toList();
        if (entered.isEmpty()) return;
        String tags = String.join(",", entered.stream().map(entry -> entry.tag).toList());
        String call = "CALL holdfast_leave('" + tags + "', " + proof + ")";
        try {
            database.inCatalog(entered.get(0).catalog, () -> database.send(call));
        } catch (HoldfastException e) {
            if (!SqlErrors.isOutOfReach(e)) throw e;
            cutOut(entered);
        }
        entries.removeAll(entered);
    }

    /** After a failed clean-up, the connection may have a permission, or have lost its transaction unnoticed. */
    private void orDiscard(Runnable cleanUp, Throwable reason) {
        try {
            cleanUp.run();
        } catch (RuntimeException e) {
            if (reason != null) reason.addSuppressed(e);
            else warn("a connection is closed, because it may have kept a lock's permission: " + e.getMessage());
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

    private static void warn(String text) {
        System.getLogger("holdfast").log(Level.WARNING, text);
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
    boolean mustLeave() {
        return !hasBegun && !entries.isEmpty();
    }

    private void keepDriver() {
        if (driver == null) driver = Wrappers.innermost(database.connection);
    }
}
