// SPDX-License-Identifier: MIT
package holdfast.internal.guards;

import holdfast.internal.base.Note;
import holdfast.internal.jdbc.Database;
import holdfast.internal.jdbc.Framework;
import holdfast.internal.jdbc.SqlErrors;
import holdfast.internal.jdbc.Wrappers;
import java.sql.Connection;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Set;
import java.util.stream.Stream;
import javax.sql.DataSource;

/**
 * The rows of holdfast_guards that one transaction has locked, if Holdfast can see its end. On MySQL, they come with
 * a {@link Permission} to write to protected tables.
 */
public final class LockedRows {
    /** Those of the thread's transactions, including the suspended ones. */
    private static final ThreadLocal<List<LockedRows>> OPEN = ThreadLocal.withInitial(ArrayList::new);
    /** It follows the digest in the entry of a shared lock. */
    private static final String SHARED = ":shared";

    public final Database database;
    /** The source of the connection. */
    final DataSource dataSource;

    public final Permission permission;
    public TransactionOwner owner = TransactionOwner.CALLER;
    /** Null unless {@link #prove} has failed, so that nothing has committed. */
    public RuntimeException failure;
    /** On MySQL, the rows that the sweep after the transaction is for. */
    long owedRows;

    private final List<Runnable> endActions = new ArrayList<>();
    /** The stamp of each guard, and the digest of each transaction lock. */
    private Set<String> entries = new LinkedHashSet<>();

    private final Set<String> lockedDigests = new HashSet<>();

    /** The caller must see to it that {@link #end} is called, on this thread. */
    public LockedRows(Connection connection, DataSource dataSource) {
        database = Database.single(connection);
        this.dataSource = dataSource;
        permission = new Permission(database);
        OPEN.get().add(this);
    }

    /** Returns those of this connection's transaction, or null if Holdfast cannot see its end. */
    static LockedRows of(Connection connection) {
        LockedRows known = find(connection);
        if (known != null) return known;
        Connection managed = Framework.CURRENT.follow(connection);
        return managed == null ? null : find(managed);
    }

    /** Like {@link #of}, but it returns only those that exist already. */
    public static LockedRows find(Connection connection) {
        for (LockedRows rows : OPEN.get()) {
            if (Wrappers.isSame(rows.database.connection, connection)) return rows;
        }
        return null;
    }

    public static boolean existOnThread() {
        return !OPEN.get().isEmpty();
    }

    /** Tells whether another transaction of this thread has locked one of these rows in the same database. */
    boolean wouldWaitForOwnThread(List<String> digests, List<String> shared) {
        return OPEN.get().stream()
                .filter(other -> other != this && other.conflictsWith(digests, shared))
                .anyMatch(other -> other.database.address().equals(database.address()));
    }

    private boolean conflictsWith(List<String> digests, List<String> shared) {
        return hasAny(Set.copyOf(entriesOf(digests, digests))) || hasAny(Set.copyOf(shared));
    }

    /** Returns the argument of {@link #add} for a transaction lock. */
    static List<String> entriesOf(List<String> digests, List<String> shared) {
        return Stream.concat(digests.stream(), shared.stream().map(digest -> digest + SHARED))
                .toList();
    }

    boolean hasAny(Set<String> digests) {
        return digests.stream().anyMatch(lockedDigests::contains);
    }

    /** Tells whether the connection's transaction has locked the row of this stamp's name. */
    static boolean has(Connection connection, String stamp) {
        LockedRows rows = find(connection);
        return rows != null && rows.lockedDigests.contains(digestOf(stamp));
    }

    private static boolean isStamp(String entry) {
        return entry.contains("-");
    }

    static String digestOf(String entry) {
        return isStamp(entry) ? entry.split("-")[1] : entry;
    }

    /** Takes transaction locks on MySQL, and gives the permission for new names if asked to. */
    void lock(List<String> digests, List<String> shared, long wait, boolean permits) {
        List<String> stamps = entries.stream()
                .filter(entry -> isStamp(entry) && digests.contains(digestOf(entry)))
                .toList();
        permission.lock(digests, shared, stamps, wait, permits && !entries.containsAll(entriesOf(digests, shared)));
    }

    /** Notes rows that a routine has locked. Returns whether any of them is new. */
    public boolean add(List<String> stampsOrDigests) {
        int before = entries.size();
        entries.addAll(stampsOrDigests);
        stampsOrDigests.forEach(entry -> lockedDigests.add(digestOf(entry)));
        Sweep.sometimesAfter(this, entries.size() - before);
        return entries.size() > before;
    }

    /** Notes the guard of a join. */
    void addGuard(List<String> stamps) {
        if (database.isMysql && !entries.containsAll(stamps)) {
            List<String> digests = stamps.stream()
                    .map(LockedRows::digestOf)
                    .distinct()
                    .sorted()
                    .toList();
            permission.addGuard(digests, stamps);
        }
        add(stamps);
    }

    /** Returns the argument of {@link #rollBackTo} for a savepoint that is set now. */
    public int count() {
        return entries.size();
    }

    /** Forgets the later rows, which a rollback to a savepoint may have freed. */
    public void rollBackTo(int count) {
        if (count >= entries.size()) return;
        entries = new LinkedHashSet<>(entries.stream().limit(count).toList());
        lockedDigests.clear();
        entries.forEach(entry -> lockedDigests.add(digestOf(entry)));
        permission.retain(entries);
    }

    /** The last step before the commit. After a loss, it sets {@link #failure}, and leaves nothing to commit. */
    public void prove() {
        if (owner == TransactionOwner.SCOPE || entries.isEmpty() || failure != null) return;
        try {
            if (database.isMysql) permission.prove(owner == TransactionOwner.HOLDFAST);
            else database.requireNoFailure(true);
        } catch (RuntimeException e) {
            if (SqlErrors.isRefusal(e, "LK010") && entries.stream().allMatch(LockedRows::isStamp))
                e.addSuppressed(new Note(SqlErrors.OR_LOCK_ONLY));
            failure = e;
            database.forbidWrites(e);
        }
    }

    /** Like {@link #prove}, but it throws the failure. */
    public void requireProof() {
        prove();
        if (failure != null) throw failure;
    }

    /** The action runs as soon as the transaction has ended, and while it still has its connection. */
    public void atEnd(Runnable action) {
        endActions.add(action);
    }

    /** Call it after the transaction's end, before the connection goes back to its pool. It may be repeated. */
    public void end() {
        if (OPEN.get().remove(this)) endActions.forEach(Runnable::run);
        permission.revoke(null);
    }
}
