// SPDX-License-Identifier: MIT
package holdfast;

import static holdfast.SpringWarnings.caller;

import java.util.ArrayList;
import java.util.List;
import java.util.Set;

/**
 * Guards, in strict mode, a transaction that begins under locks of {@link Store#asLock}. Those locks may be meant for
 * something else, so a transaction that cannot have a guard only gets a warning.
 */
record OuterLocks(SpringLocks locks, Holds holds) {
    /** A pool's thread that lets its leases run out can hold thousands, and each guard costs a round trip. */
    private static final int LEASES_MAX = 8;

    /** The codes of a store without fences, and of a database without the guards' routines. */
    private static final Set<String> NO_GUARDS = Set.of("HF_EUNSUPPORTED", "HF_ETRANSACTION");

    void guard() {
        JoinedLocks transaction = JoinedLocks.current();
        List<Hold> unguarded = holds.inUse().stream()
                .filter(hold -> !hold.grant.hasOpenGuard && transaction.beginUnder(List.of(hold.grant)))
                .toList();
        List<Grant> grants = selectGrants(unguarded);
        try {
            if (!grants.isEmpty()) guardIfPossible(grants);
        } catch (RuntimeException e) {
            transaction.refuse(e);
        }
    }

    /** A lease that was left to run out must not refuse the transactions of the thread's later requests. */
    private List<Grant> selectGrants(List<Hold> latestFirst) {
        List<Grant> grants = new ArrayList<>();
        int leases = 0;
        for (Hold hold : latestFirst) {
            if (!hold.isRenewed()) leases++;
            if (hold.isRenewed() || (leases <= LEASES_MAX && hold.grant.isHeld())) grants.add(0, hold.grant);
        }
        if (grants.size() < latestFirst.size()) {
            warn("its lease has run out, or the thread has over " + LEASES_MAX + " leases; lock without a lease, or "
                    + "use Option.minHold for a lock that is never unlocked");
        }
        return grants;
    }

    private void guardIfPossible(List<Grant> grants) {
        if (Libraries.HAS_SPRING_JDBC && SpringConnections.routesLazily()) {
            warn("its first statement chooses the database; choose the tenant before the call, and use @Locked");
        } else if (locks.hasGuards() && OldSnapshot.isPossible()) {
            Sessions.refresh(Refresh.of(grants));
            grants.forEach(this::guardAtCommit);
        } else {
            for (Grant grant : grants) send(grant, () -> locks.sendGuards(List.of(grant)));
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
            if (NO_GUARDS.contains(e.code())) {
                warn(e.getMessage());
                return;
            }
            String text = e.getMessage() + "; this transaction began under the lock " + grant.names.get(0);
            holds.failure = HoldfastException.of(e.code(), text, e);
            throw holds.failure;
        }
    }

    private void warn(String reason) {
        String problem = caller() + " begins a transaction that its lock does not guard, which can lose updates: ";
        locks.warnings.warnOnceFor(problem, problem + reason);
    }
}
