// SPDX-License-Identifier: MIT
package holdfast.internal.guards;

import holdfast.internal.base.Moment;
import holdfast.internal.jdbc.Database;
import holdfast.internal.jdbc.Wrappers;
import holdfast.internal.values.Mark;
import java.sql.Connection;
import java.util.List;
import javax.sql.DataSource;

/**
 * The {@link Scope} of a transaction that Holdfast itself begins and commits. On MySQL it may write to protected
 * tables. If unknown code can run between its close and its commit, it asks the server for the outcome.
 */
public final class OwnedScope {
    public final Database database;

    private final DataSource dataSource;
    private final LockedRows rows;
    private final Permission permission;
    private final Scope scope;
    /** Null behind an unknown wrapper. */
    private final Connection driver;

    /** Null if a commit that returns has succeeded. */
    private Witness witness;

    /** Since when take-over can end the transaction, or null if it cannot. */
    private Moment exposed;

    /** The mark may be null. */
    public OwnedScope(DataSource dataSource, LockedRows rows, Mark mark) {
        this.dataSource = dataSource;
        this.rows = rows;
        permission = rows.permission;
        database = rows.database;
        scope = new Scope(database, mark);
        driver = Wrappers.plainDriver(database.connection);
    }

    /**
     * Returns the stored result if the work is done, or null if it must run.
     *
     * @param followsLock whether the last statement has taken transaction locks
     */
    public byte[] open(List<String> stamps, long wait, boolean followsLock) {
        if (!database.isMysql || !stamps.isEmpty()) exposed = Moment.now();
        return database.isMysql ? begin(stamps, wait, followsLock) : scope.open(stamps, wait);
    }

    /** MariaDB's driver logs each error, and Druid counts it, so there a repeated call must not raise one. */
    private byte[] begin(List<String> stamps, long wait, boolean followsLock) {
        boolean raises = driver != null && Wrappers.isConnectorJ(driver) && !database.isBehindDruid();
        permission.beforeBegin();
        byte[] done = scope.begin(stamps, wait, raises, followsLock);
        if (done != null) permission.afterClear();
        return done;
    }

    /**
     * Stores the result, which may be null.
     *
     * @param isLast whether the caller knows that nothing but the connection's commit() follows
     */
    public void close(byte[] stored, boolean isLast) {
        boolean needsWitness = !isLast || driver == null;
        if (database.isMysql) {
            witness = scope.end(stored, needsWitness);
            permission.afterClear();
            Sweep.sometimesAfter(rows, (rows.count() == 0 ? 1 : 0) + Sweep.rowsOf(stored)); // a lock has drawn already
        } else if (needsWitness) {
            witness = scope.closeWithWitness(stored);
        } else {
            scope.close(stored);
        }
    }

    /** On PostgreSQL, after a close that was not the last step, it fails unless that transaction can still commit. */
    public void recheck(boolean isLast) {
        witness.requireCurrent(database);
        if (isLast && driver != null) witness = null;
    }

    /** Call it after the commit. It fails unless the server has committed. */
    public void confirm() {
        exposed = null;
        if (witness != null) witness.requireCommitted(database.connection, dataSource);
    }

    public boolean mayBeTakenOver() {
        return exposed != null && exposed.elapsed() >= TakeOver.SHORTEST_SILENCE;
    }

    /** Takes the permission back after a failure, because no rollback does that. It may be repeated. */
    public void abandon() {
        permission.revoke(null);
    }
}
