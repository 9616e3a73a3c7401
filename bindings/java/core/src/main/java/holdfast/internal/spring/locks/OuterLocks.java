// SPDX-License-Identifier: MIT
package holdfast.internal.spring.locks;

import holdfast.HoldfastException;
import holdfast.internal.base.Deadline;
import holdfast.internal.base.Libraries;
import holdfast.internal.counts.Figure;
import holdfast.internal.counts.Refusals;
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
import java.util.ArrayList;
import java.util.List;

/** Guards a transaction that begins under locks of {@code Store.asLock}, or refuses it if it can have no guard. */
record OuterLocks(SpringLocks locks, Holds holds) {
    void guard() {
        JoinedLocks transaction = JoinedLocks.current();
        List<Hold> unguarded = holds.inUse().stream()
                .filter(hold -> !hold.grant.hasOpenGuard && transaction.beginUnder(List.of(hold.grant)))
                .toList();
        try {
            List<GrantState> grants = selectGrants(unguarded);
            if (!grants.isEmpty()) guardNowOrLater(grants);
        } catch (RuntimeException e) {
            transaction.refuse(e);
        }
    }

    private List<GrantState> selectGrants(List<Hold> latestFirst) {
        List<GrantState> grants = new ArrayList<>();
        GrantState ended = null;
        for (Hold hold : latestFirst) {
            if (hold.isRenewed() || hold.grant.isHeld()) grants.add(0, hold.grant);
            else ended = hold.grant;
        }
        if (ended == null) return grants;
        String text = "rolled back, because this thread has not unlocked " + ended.names + ", whose lease has ended; "
                + "lock without a lease, and for a name that is to stay taken, use store.lock with Option.minHold";
        holds.failure = Refusals.countAs(ended.tally(), Figure.TX_STALE, HoldfastException.of("HF_LOST", text));
        throw holds.failure;
    }

    /** Without guards, nothing must make a lazy router choose its database. */
    private void guardNowOrLater(List<GrantState> grants) {
        if (!locks.hasGuards() && Libraries.HAS_SPRING_JDBC && SpringConnections.routesLazily()) {
            Sessions.refresh(GrantState.refreshOf(grants));
            grants.forEach(SpringUnguarded::checkAtCommit);
        } else if (locks.hasGuards() && OldSnapshot.isPossible()) {
            reloadAndGuardLater(grants);
        } else {
            for (GrantState grant : grants)
                send(grant, () -> locks.sendGuards(List.of(grant), Deadline.in(Database.WAIT)));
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
            if (grant.guards.get() != guardsAtBegin) grant.requireHeld();
            else
                send(grant, () -> {
                    reloads.forEach(each -> each.requireNoHolder(grant.stamps()));
                    locks.connectionsToGuard().forEach(grant::sendGuard);
                });
        });
    }

    private void send(GrantState grant, Runnable guard) {
        try {
            guard.run();
        } catch (HoldfastException e) {
            String text = e.getMessage() + "; this transaction began under the lock " + grant.names.get(0);
            if (e.code().equals("HF_EUNSUPPORTED")) text += Framework.CURRENT.adviceWithoutGuards();
            holds.failure = HoldfastException.of(e.code(), text, e);
            throw holds.failure;
        }
    }
}
