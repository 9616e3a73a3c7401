// SPDX-License-Identifier: MIT
package holdfast.internal.agent;

import holdfast.internal.base.Deadline;
import holdfast.internal.base.Inbox;
import holdfast.internal.base.Interrupts;
import holdfast.internal.counts.Tally;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executor;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.Consumer;
import java.util.function.Supplier;

/**
 * One agent, as the application's threads see it. A virtual thread leaves each step of the {@link Conversation} in an
 * inbox, and so takes no lock that the pings need. A busy program may not run such a thread for minutes, and all who
 * queue behind it for a lock would wait as long.
 */
public final class Agent {
    private static final long PROBE_PATIENCE = 1000;

    /** Completes with the reply to hello. */
    public final CompletableFuture<Reply> ready;

    public final Tally tally;
    /** Where the replies to asynchronous calls go on. */
    public final Executor callbacks;

    final AgentStats stats;

    private final AgentProcess process;
    private final Conversation conversation;
    private final Inbox inbox = new Inbox("holdfast-inbox", this::fail);
    private final AtomicReference<Probe> lastProbe =
            new AtomicReference<>(new Probe(CompletableFuture.completedFuture(null), Deadline.in(0)));

    /** A request for the agent's figures, and the time until which a scrape waits for it. */
    record Probe(CompletableFuture<Void> answered, Deadline deadline) {}

    Agent(AgentProcess process, Map<String, Object> hello, AgentWatch watch, Executor callbacks) {
        this.callbacks = callbacks;
        tally = watch.tally;
        stats = new AgentStats(tally);
        this.process = process;
        conversation = new Conversation(process);
        ready = conversation.ready.thenApply(greeting -> {
            watch.greeted(this, greeting);
            return greeting;
        });
        conversation.ended.thenRun(inbox::retire);
        inbox.execute(() -> conversation.begin(hello));
    }

    private void fail(Throwable cause) {
        conversation.end(Reply.failure("HF_EAGENT", "cannot send a request to the agent: " + cause));
    }

    boolean hasEnded() {
        return conversation.ended.isDone();
    }

    /** Runs the action if the agent ends without a close. It gets a description of that end, which may block. */
    void onDeath(Consumer<Supplier<String>> action) {
        conversation.ended.thenAccept(reason -> {
            if (reason.is("HF_EAGENT")) action.accept(process::describeEnd);
        });
    }

    /** Asks for the figures, unless an earlier request is unanswered. */
    Probe probe() {
        Probe next = new Probe(new CompletableFuture<>(), Deadline.in(PROBE_PATIENCE));
        Probe current = lastProbe.updateAndGet(last -> last.answered.isDone() ? next : last);
        if (current != next) return current;
        inbox.execute(() -> conversation.send(Map.of("op", "stats"), reply -> {
            stats.accept(reply);
            next.answered.complete(null);
        }));
        return next;
    }

    boolean isSilent() {
        Probe last = lastProbe.get();
        return !last.answered.isDone() && last.deadline.left() <= 0;
    }

    /** Begins a wait. The lease's reply completes with its outcome. */
    public Lease acquire(Map<String, Object> request) {
        Lease lease = new Lease();
        submit(() -> conversation.acquire(lease, request));
        return lease;
    }

    /** Makes the grant last at least this long from now. */
    public CompletableFuture<Reply> extend(Lease lease, long millis) {
        return ask(done -> conversation.extend(lease, millis, done));
    }

    /** Makes the agent keep a fixed lease until its end, even if this JVM stops pinging. */
    public Reply keep(Lease lease) {
        return ask(done -> conversation.keep(lease, done)).join();
    }

    /** Releases a grant, or withdraws a wait. */
    public CompletableFuture<Reply> release(Lease lease) {
        return release(lease, Map.of());
    }

    /** Releases a grant with further members of the request, such as a result. */
    public CompletableFuture<Reply> release(Lease lease, Map<String, Object> members) {
        CompletableFuture<Reply> reply = ask(done -> conversation.release(lease, members, done));
        lease.end(false); // not sooner, or a closing store could see no grant left, and overtake the release
        lease.reportRelease();
        return reply;
    }

    /** Sends a request. The future always completes normally, since a failure is a reply too. */
    public CompletableFuture<Reply> call(Map<String, Object> request) {
        return ask(done -> conversation.send(request, done));
    }

    private CompletableFuture<Reply> ask(Consumer<Consumer<Reply>> step) {
        CompletableFuture<Reply> reply = new CompletableFuture<>();
        submit(() -> step.accept(reply::complete));
        return reply;
    }

    private void submit(Runnable step) {
        if (Thread.currentThread().isVirtual()) inbox.execute(step);
        else inbox.executeHereIfIdle(step);
    }

    /** Renews a lease that has begun to need that, unless it can wait for the timer. */
    public void renewIfDue(Lease lease) {
        submit(() -> conversation.renewIfDue(lease));
    }

    /** Gives up all grants without releasing them, since their work may still be running. */
    public void close() {
        CompletableFuture.runAsync(() -> conversation.close(stats::accept), inbox)
                .join();
    }

    /** Ends the waits, lets the holders finish, and waits for the agent's exit. Tells whether nothing was left. */
    public boolean close(Deadline deadline) {
        inbox.execute(conversation::beginClosing);
        Interrupts.awaitUntil(conversation.drained, deadline);
        close();
        return process.awaitCleanExit(deadline);
    }
}
