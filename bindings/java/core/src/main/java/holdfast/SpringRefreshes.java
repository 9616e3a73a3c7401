// SPDX-License-Identifier: MIT
package holdfast;

import org.springframework.transaction.support.TransactionSynchronization;
import org.springframework.transaction.support.TransactionSynchronizationManager;

/** What the locks of one transaction have done to its entities. */
final class SpringRefreshes implements TransactionSynchronization {
    private static final int MANY_LOCKS = 5;
    private static final int MANY_RELOADS = 200;

    /** Null before the transaction's first lock. */
    Refresh latest;

    int reloads;
    private int locks;

    /** Outside a transaction, each lock gets a new one. */
    static SpringRefreshes current() {
        if (!SpringThread.canObserveEnd()) return new SpringRefreshes();
        for (TransactionSynchronization each : TransactionSynchronizationManager.getSynchronizations()) {
            if (each instanceof SpringRefreshes found) return found;
        }
        SpringRefreshes refreshes = new SpringRefreshes();
        TransactionSynchronizationManager.registerSynchronization(refreshes);
        return refreshes;
    }

    /** Counts the entities that a lock has read again. Returns whether one call for all names would save much. */
    boolean count(int entities) {
        reloads += entities;
        return ++locks >= MANY_LOCKS && reloads >= MANY_RELOADS;
    }
}
