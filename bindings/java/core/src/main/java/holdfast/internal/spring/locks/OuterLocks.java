// SPDX-License-Identifier: MIT
package holdfast.internal.spring.locks;

import holdfast.HoldfastException;
import holdfast.internal.base.Deadline;
import holdfast.internal.base.Libraries;
import holdfast.internal.guards.ReloadAhead;
import holdfast.internal.jdbc.Database;
import holdfast.internal.jdbc.Framework;
import holdfast.internal.jdbc.Reload;
import holdfast.internal.locks.GrantState;
import holdfast.internal.locks.Hold;
import holdfast.internal.locks.Holds;
import holdfast.internal.spring.sessions.Sessions;
import holdfast.internal.spring.sessions.SessionsReload;
import holdfast.internal.spring.thread.SpringConnections;
import holdfast.internal.spring.thread.SpringThread;
import java.sql.Connection;
import java.util.List;

/** Guards a transaction that begins under locks of {@code Store.asLock}. */
record OuterLocks(SpringLocks locks, Holds holds) {
    void guard() {
        JoinedLocks transaction = JoinedLocks.current();
        List<Hold> inUse = holds.inUse();
        List<GrantState> grants = inUse.reversed().stream()
                .map(hold -> hold.grant)
                .filter(grant -> !grant.hasOpenGuard && transaction.beginUnder(List.of(grant)))
                .toList();
        // This transaction may be the work that has outlasted such a lease. The thread's later ones are other work.
        inUse.stream().filter(Hold::hasEndedLongAgo).forEach(Hold::abandon);
        try {
            if (!grants.isEmpty()) guardNowOrLater(grants);
        } catch (RuntimeException e) {
            transaction.refuse(e);
        }
    }

    /** Without guards, nothing must make a lazy router choose its database. */
    private void guardNowOrLater(List<GrantState> grants) {
        if (!locks.hasGuards() && Libraries.HAS_SPRING_JDBC && SpringConnections.routesLazily()) {
            Sessions.refresh(GrantState.refreshOf(grants));
            grants.forEach(JoinedLocks.current()::requireHeldAtCommit);
        } else if (locks.hasGuards() && OldSnapshot.isPossible()) {
            reloadAndGuardLater(grants);
        } else {
            for (GrantState grant : grants)
                send(grant, () -> locks.sendGuards(List.of(grant), locks.ownConnections(), Deadline.in(Database.WAIT)));
        }
    }

    private void reloadAndGuardLater(List<GrantState> grants) {
        Reload reload = new SessionsReload(GrantState.refreshOf(grants));
        List<String> stamps =
                grants.stream().flatMap(grant -> grant.stamps().stream()).toList();
        List<ReloadAhead> reloads = SpringThread.connections().stream()
                .map(each -> new ReloadAhead(each, reload))
                .toList();
        reloads.forEach(each -> each.beforeLateGuard(stamps));
        reload.afterLock();
        grants.forEach(grant -> guardAtCommit(grant, reloads));
    }

    /**
     * An early guard would fix the snapshot before a further lock that the transaction takes first. A late guard is as
     * safe, because it notices each guarded commit since the snapshot. But it would also refuse an inner transaction's.
     */
    private void guardAtCommit(GrantState grant, List<ReloadAhead> reloads) {
        int guardsAtBegin = grant.guards.get();
        SpringThread.beforeCommit(() -> {
            if (grant.hasOpenGuard) return;
            List<Connection> able = locks.ownConnections().stream()
                    .filter(Database::canHaveGuards)
                    .toList();
            if (able.isEmpty()) SpringUnguarded.requireHeld(grant);
            else if (grant.guards.get() != guardsAtBegin) send(grant, () -> able.forEach(grant::guardAfterInnerGuard));
            else send(grant, () -> guardUnlessOutdated(grant, reloads, able));
        });
    }

    private static void guardUnlessOutdated(GrantState grant, List<ReloadAhead> reloads, List<Connection> connections) {
        reloads.forEach(each -> each.requireNoHolder(grant.stamps()));
        connections.forEach(grant::sendGuard);
    }

    private void send(GrantState grant, Runnable guard) {
        try {
            guard.run();
        } catch (HoldfastException e) {
            String text = e.getMessage() + "; this transaction began under the lock " + grant.names.get(0);
            if (!grant.isHeld()) text += ", which has ended without an unlock";
            text += SpringLocks.OR_LOCK_ONLY;
            if (e.code().equals("HF_EUNSUPPORTED")) text += Framework.CURRENT.adviceWithoutGuards();
            holds.failure = HoldfastException.of(e.code(), text, e);
            throw holds.failure;
        }
    }
}
