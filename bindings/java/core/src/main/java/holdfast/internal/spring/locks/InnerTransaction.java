// SPDX-License-Identifier: MIT
package holdfast.internal.spring.locks;

import holdfast.HoldfastException;
import holdfast.internal.guards.InnerGuards;
import holdfast.internal.jdbc.Database;
import holdfast.internal.jdbc.Shards;
import holdfast.internal.spring.thread.SpringThread;
import java.sql.Connection;
import java.util.Collection;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import org.springframework.transaction.support.TransactionSynchronization;
import org.springframework.transaction.support.TransactionSynchronizationManager;

/** Tells a thread's suspended transactions what its present one has guarded on MySQL. */
public final class InnerTransaction implements TransactionSynchronization {
    private final List<InnerGuards> outer;
    /** A guard that was rolled back and sent again replaces its entry. */
    private final Map<Key, InnerGuards.Span> spans = new HashMap<>();

    private record Key(String address, String stamp) {}

    private InnerTransaction(List<InnerGuards> outer) {
        this.outer = outer;
        TransactionSynchronizationManager.registerSynchronization(this);
    }

    /** Call it right after the first guard of these stamps. */
    public static void afterGuard(Connection connection, Collection<String> stamps) {
        List<InnerGuards> outer = TransactionPhase.innerGuardsOfSuspended();
        if (outer.isEmpty() || !SpringThread.commits(connection) || TransactionPhase.isSuspended(connection)) return;
        Database database = new Database(connection);
        if (!database.isMysql || Shards.wraps(connection)) return;
        InnerTransaction inner = SpringThread.find(InnerTransaction.class).orElseGet(() -> new InnerTransaction(outer));
        for (String stamp : stamps)
            inner.spans.put(new Key(database.address(), stamp), new InnerGuards.Span(database, stamp));
    }

    @Override
    public void beforeCompletion() {
        try {
            spans.values().forEach(InnerGuards.Span::end);
        } catch (HoldfastException e) {
            // The outer transactions then take this one for a rival.
        }
    }

    @Override
    public void afterCompletion(int status) {
        for (InnerGuards each : outer) spans.values().forEach(span -> each.add(span, status == STATUS_COMMITTED));
    }
}
