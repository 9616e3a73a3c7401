// SPDX-License-Identifier: MIT
package holdfast.internal.locks;

import holdfast.HoldfastException;
import holdfast.internal.agent.Agent;
import holdfast.internal.agent.Agents;
import holdfast.internal.agent.Lease;
import holdfast.internal.agent.Reply;
import holdfast.internal.base.Deadline;
import holdfast.internal.base.Moment;
import holdfast.internal.values.Names;
import holdfast.internal.values.Options;
import holdfast.internal.values.Refresh;
import java.util.Collection;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.function.BooleanSupplier;

/**
 * One call's wait for a grant. It asks again if a pause has cost the wait or its grant, or if the agent has died.
 * {@link #run} takes its steps on the caller's thread, and {@link AsyncAcquire} takes them without one.
 */
final class Acquisition {
    private final Agents agents;
    final List<String> names;
    private final Map<String, Object> request;
    private final boolean isFirm;
    private final boolean waitsForPeriod;
    private final Moment called;
    private final Refresh refresh;
    private boolean hasRestarted;
    private Moment attemptBegan = Moment.now();

    /** One request to an agent. */
    record Attempt(Agent agent, Lease lease) {
        /** Ends the wait, or releases the grant that it has got meanwhile. */
        void withdraw() {
            agent.release(lease);
        }
    }

    Acquisition(Agents agents, String op, Collection<String> names, Map<String, Object> options) {
        this.agents = agents;
        this.names = List.copyOf(names);
        this.names.forEach(Names::check);
        if (names.size() > Names.COUNT_MAX) {
            throw HoldfastException.of("HF_EINVALID", "a call takes at most 1,000 names, not " + names.size());
        }
        request = new HashMap<>(options);
        request.put("op", op);
        request.put("names", this.names);
        refresh = Refresh.of(options);
        if (request.remove(Options.REFRESH) != null && (op.equals("once") || op.equals("semaphore"))) {
            throw HoldfastException.of("HF_EINVALID", "the option refresh needs a lock or a transaction, not a " + op);
        }
        request.remove(Options.LOCK_ONLY);
        isFirm = request.remove(Options.FIRM) != null;
        waitsForPeriod = request.remove(Options.WAITS_FOR_PERIOD) != null && !request.containsKey("period");
        called = request.remove(Options.CALLED) instanceof Moment moment ? moment : Moment.now();
    }

    /** In milliseconds, and Long.MAX_VALUE for a wait without a limit. */
    long waitLimit() {
        return (Long) request.getOrDefault("wait", Long.MAX_VALUE);
    }

    /** Returns a grant that is held, or one whose reply is HF_DONE. The holds are those of the calling thread. */
    GrantState run(Holds holds) throws InterruptedException {
        Long wait = (Long) request.get("wait");
        String ownName = holds.findObstacle(names, wait == null ? Long.MAX_VALUE : wait);
        if (ownName == null) return repeat();
        request.put("wait", 0L); // one try may still succeed, as for work that is done
        try {
            return repeat();
        } catch (HoldfastException.Busy e) {
            throw waitsForItself(ownName, wait != null);
        }
    }

    /** A wait with a limit would have ended with Busy, so it still does. */
    private static HoldfastException waitsForItself(String name, boolean hasLimit) {
        String text = "this thread holds " + name + " already, so it would wait for itself; take the name only once, "
                + "or release it before this call";
        return HoldfastException.of(hasLimit ? "HF_BUSY" : "HF_WOULD_DEADLOCK", text);
    }

    private GrantState repeat() throws InterruptedException {
        while (true) {
            if (Thread.interrupted()) throw new InterruptedException();
            Attempt attempt = send(connect(() -> false));
            try {
                Agents.await(attempt.lease.reply);
            } catch (InterruptedException e) {
                attempt.withdraw();
                throw e;
            }
            GrantState grant = settle(attempt);
            if (grant != null) return grant;
        }
    }

    /** Takes an attempt that has its reply. Returns what {@link #run} does, or null if another attempt is due. */
    GrantState settle(Attempt attempt) {
        GrantState grant = new GrantState(attempt.agent, attempt.lease, names, attempt.lease.reply.join(), refresh);
        Reply outcome = confirm(grant);
        if (outcome.is("HF_OK") || outcome.is("HF_DONE")) return grant;
        boolean wasLostInPause = outcome.is("HF_LOST") && hasTime();
        boolean isFirstCrash = outcome.is("HF_EAGENT") && !hasRestarted;
        if (!wasLostInPause && !isFirstCrash) outcome.requireOk("");
        if (isFirstCrash) hasRestarted = true;
        shortenWait(attemptBegan);
        return null;
    }

    /** Returns an agent that has answered hello, since no acquire may precede the pin. */
    Agent connect(BooleanSupplier isGivenUp) throws InterruptedException {
        if (agents.isLazy) awaitStore(isGivenUp);
        attemptBegan = Moment.now();
        return agents.greeted();
    }

    /**
     * Tries to connect until the wait ends, and takes that time off the wait. A wait without a limit gets one attempt,
     * because it would try a wrong URL for ever and in silence.
     */
    private void awaitStore(BooleanSupplier isGivenUp) throws InterruptedException {
        Long wait = (Long) request.get("wait");
        Deadline deadline = Deadline.in(wait == null ? 0 : wait);
        Reply greeting = agents.greeted().ready.join();
        while ((greeting.is("HF_EUNREACHABLE") || greeting.is("HF_ENOQUORUM")) && deadline.left() > 0) {
            agents.awaitRetry(deadline.left());
            if (isGivenUp.getAsBoolean()) break;
            if (deadline.left() > 0) greeting = agents.greeted().ready.join();
        }
        greeting.requireOk("");
        shortenWait(deadline.from());
    }

    private boolean hasTime() {
        return !Long.valueOf(0).equals(request.get("wait"));
    }

    /** Takes the time since that moment off the request's wait, if it has a limit. */
    private void shortenWait(Moment began) {
        request.computeIfPresent("wait", (name, wait) -> Math.max((Long) wait - began.elapsed(), 0));
    }

    /** Begins an attempt. It does not block. */
    Attempt send(Agent agent) {
        boolean isPeriodic = request.get("op").equals("once") && request.containsKey("every");
        if (isPeriodic) request.put("age", called.elapsed());
        if (request.containsKey(Options.REQUEST) && lacksDigests(agent.ready.join())) {
            throw HoldfastException.of("HF_EAGENT", "the agent is too old; install the agent of this client's release");
        }
        Map<String, Object> sent = new HashMap<>(request);
        if (waitsForPeriod && hasTime()) sent.remove("wait");
        return new Attempt(agent, agent.acquire(sent));
    }

    private static boolean lacksDigests(Reply greeting) {
        return greeting.is("HF_OK") && !greeting.list("features").contains(Options.REQUEST);
    }

    /** Returns the outcome of an attempt, and releases a grant that cannot be handed to the caller. */
    private Reply confirm(GrantState grant) {
        if (!grant.reply.is("HF_OK")) return grant.reply;
        if (!grant.isHeld()) return grant.end(null);
        Reply outcome = isFirm ? grant.makeFirm() : grant.reply;
        if (!outcome.is("HF_OK")) grant.end(null);
        return outcome;
    }
}
