// SPDX-License-Identifier: MIT
package holdfast;

import java.sql.Connection;
import java.util.List;
import org.springframework.transaction.support.TransactionSynchronization;
import org.springframework.transaction.support.TransactionSynchronizationManager;

/** The checks that are left for a transaction that keeps a lock until its commit, but may send no guard. */
record SpringUnguarded(Grant grant) implements TransactionSynchronization {
    private static final String IN_PROGRESS = "1568";

    /** Spring keeps its callbacks in a set, so each grant is checked only once. */
    static void checkAtCommit(Grant grant) {
        TransactionSynchronizationManager.registerSynchronization(new SpringUnguarded(grant));
    }

    @Override
    public void beforeCommit(boolean readOnly) {
        requireHeld(grant);
    }

    static void requireHeld(Grant grant) {
        if (grant.isHeld()) return;
        String text = "rolled back, because the lock " + grant.names + " was lost, and the transaction has no guard; "
                + "repeat the call, and lock without a lease";
        throw Refusals.countAs(grant.tally(), Figure.TX_STALE, HoldfastException.of("HF_LOST", text));
    }

    /** Only a guard could tell whether an earlier holder has committed since the snapshot. */
    static void requireNoSnapshot(Grant grant) {
        if (!OldSnapshot.isPossible()) return;
        List<Connection> connections = SpringThread.current().connections();
        if (!Sessions.mayHaveRead() && connections.stream().noneMatch(SpringUnguarded::hasUsedTable)) return;
        String text = "this transaction has used the database before the lock " + grant.names
                + ", so without a guard it could overwrite an earlier holder's commit";
        throw HoldfastException.of("HF_RETRY", text + Jdbc.READ_COMMITTED);
    }

    /** MySQL refuses to set even the same level then. PostgreSQL refuses a lost update by itself. */
    private static boolean hasUsedTable(Connection connection) {
        if (!Database.productOf(connection).matches("MySQL|MariaDB") || Shards.wraps(connection)) return false;
        if (Database.call(connection::getTransactionIsolation) != Connection.TRANSACTION_REPEATABLE_READ) return false;
        try {
            new Database(connection).send("SET TRANSACTION ISOLATION LEVEL REPEATABLE READ");
            return false;
        } catch (HoldfastException e) {
            return SqlErrors.isRefusal(e, IN_PROGRESS); // a proxy may refuse the statement as such
        }
    }
}
