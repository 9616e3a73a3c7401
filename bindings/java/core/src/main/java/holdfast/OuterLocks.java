// SPDX-License-Identifier: MIT
package holdfast;

import java.util.ArrayList;
import java.util.List;

/** Guards a transaction that begins under locks of {@link Store#asLock}, or refuses it if it can have no guard. */
record OuterLocks(SpringLocks locks, Holds holds) {
    void guard() {
        JoinedLocks transaction = JoinedLocks.current();
        List<Hold> unguarded = holds.inUse().stream()
                .filter(hold -> !hold.grant.hasOpenGuard && transaction.beginUnder(List.of(hold.grant)))
                .toList();
        try {
            List<Grant> grants = selectGrants(unguarded);
            if (!grants.isEmpty()) guardNowOrLater(grants);
        } catch (RuntimeException e) {
            transaction.refuse(e);
        }
    }

    private List<Grant> selectGrants(List<Hold> latestFirst) {
        List<Grant> grants = new ArrayList<>();
        Grant ended = null;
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
    private void guardNowOrLater(List<Grant> grants) {
        if (!locks.hasGuards() && Libraries.HAS_SPRING_JDBC && SpringConnections.routesLazily()) {
            Sessions.refresh(Refresh.of(grants));
            grants.forEach(SpringUnguarded::checkAtCommit);
        } else if (locks.hasGuards() && OldSnapshot.isPossible()) {
            Sessions.refresh(Refresh.of(grants));
            grants.forEach(this::guardAtCommit);
        } else {
            for (Grant grant : grants) send(grant, () -> locks.sendGuards(List.of(grant), Deadline.in(Database.WAIT)));
        }
    }

    /**
     * An early guard would fix the snapshot before a further lock that the transaction takes first. A late guard is as
     * safe, because it notices each guarded commit since the snapshot. But it would also refuse an inner transaction's.
     */
    private void guardAtCommit(Grant grant) {
        int guardsAtBegin = grant.guards.get();
        SpringThread.beforeCommit(() -> {
            if (grant.hasOpenGuard) return;
            if (grant.guards.get() != guardsAtBegin) grant.requireHeld();
            else send(grant, () -> locks.connectionsToGuard().forEach(grant::sendGuard));
        });
    }

    private void send(Grant grant, Runnable guard) {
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
