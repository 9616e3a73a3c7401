// SPDX-License-Identifier: MIT
package holdfast.internal.agent;

import holdfast.internal.base.Callbacks;
import holdfast.internal.base.Interrupts;
import holdfast.internal.base.Moment;
import holdfast.internal.counts.Tally;
import holdfast.internal.values.Options;
import java.util.HashMap;
import java.util.Locale;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Future;
import java.util.concurrent.TimeUnit;

/**
 * The agents of one store, of which one runs at a time. A call starts one if there is none yet, or if the last one has
 * died or has failed to connect.
 */
public final class Agents {
    private static final long RETRY_INTERVAL = 250;

    /** Whether the first agent starts with the first call, and a wait tries again if the store is unreachable. */
    public final boolean isLazy;

    /** Completes with the first successful reply to hello. */
    public final CompletableFuture<Reply> greeting = new CompletableFuture<>();

    public final AgentWatch watch;
    public final Callbacks callbacks = new Callbacks();

    private final Launcher launcher = new Launcher();
    private final Map<String, Object> hello;
    private final Moment opened = Moment.now();
    private final CountDownLatch closed = new CountDownLatch(1);
    private volatile Agent agent;
    /** Whether a call has needed an agent, even if none could start. */
    public volatile boolean wasNeeded;

    /** An empty URL stands for the machine's store. */
    public Agents(Tally tally, String url, Map<String, Object> options) {
        watch = new AgentWatch(tally);
        hello = new HashMap<>(options);
        isLazy = hello.remove(Options.LAZY) != null;
        hello.put("op", "hello");
        hello.put("version", 1);
        hello.put("pid", ProcessHandle.current().pid());
        if (!url.isEmpty()) hello.put("url", url);
    }

    /** Tells whether the store is known to be in this process's memory, as in a test. It starts no agent. */
    public boolean isInMemory() {
        String url = greeting.isDone() ? greeting.join().text("url") : (String) hello.getOrDefault("url", "");
        return url.toLowerCase(Locale.ROOT).startsWith("memory:");
    }

    /** Returns an agent that has answered hello. If it has failed to connect, it answers each request with that. */
    public Agent greeted() throws InterruptedException {
        if (!wasNeeded) wasNeeded = true;
        boolean isBundledUntried = !greeting.isDone() && launcher.usesBundled();
        Agent live = live();
        Reply reply = await(live.ready);
        if (!greeting.isDone() && reply.is("HF_OK")) greeting.complete(reply);
        if (!isBundledUntried || !reply.is("HF_EAGENT")) return live;
        // A bundled agent may start and still not run here, as under a policy that kills unknown programs.
        launcher.giveUpBundled(reply.text("text"));
        return greeted();
    }

    /** Returns the agent if it takes requests now, and otherwise null. It never blocks. */
    public Agent connected() {
        Agent known = agent;
        return greeting.isDone() && known.ready.isDone() && !known.hasEnded() ? known : null;
    }

    /** Returns the first greeting. If there is none yet, it tries once to connect, also on an interrupted thread. */
    public Reply requireGreeting() {
        if (!greeting.isDone()) Interrupts.outlast(this::greeted).ready.join().requireOk("");
        return greeting.join();
    }

    /**
     * Sleeps until the next attempt to connect is due, but at most this long, and not beyond a close. All callers wake
     * at the same moments, so that a crowd starts one agent for each attempt.
     */
    public void awaitRetry(long most) throws InterruptedException {
        long untilNext = RETRY_INTERVAL - opened.elapsed() % RETRY_INTERVAL;
        closed.await(Math.min(untilNext, most), TimeUnit.MILLISECONDS);
    }

    /** Lets no further agent start. Returns the last one, or null if none has started. */
    public synchronized Agent close() {
        closed.countDown();
        watch.close();
        callbacks.retire();
        return agent;
    }

    private Agent live() {
        Agent known = agent;
        return known != null && !known.hasEnded() ? known : start();
    }

    private synchronized Agent start() {
        if (agent != null && !agent.hasEnded()) return agent;
        if (closed.getCount() == 0) Reply.CLOSED.requireOk("");
        agent = new Agent(launcher.start(), hello, watch, callbacks);
        return agent;
    }

    public static Reply await(Future<Reply> reply) throws InterruptedException {
        try {
            return reply.get();
        } catch (ExecutionException e) {
            throw new AssertionError("a failure is a reply too", e);
        }
    }
}
