// SPDX-License-Identifier: MIT
package holdfast.internal.agent;

import static java.nio.file.StandardOpenOption.READ;
import static java.nio.file.StandardOpenOption.WRITE;
import static java.util.concurrent.TimeUnit.MILLISECONDS;

import holdfast.internal.base.Daemons;
import holdfast.internal.base.Moment;
import holdfast.internal.values.Json;
import holdfast.internal.values.Options;
import java.io.IOException;
import java.nio.channels.FileChannel;
import java.nio.file.InvalidPathException;
import java.nio.file.Path;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.ScheduledFuture;
import java.util.function.Consumer;

/**
 * The conversation with one agent, which cli/serve/protocol.md describes: its requests, its leases and their
 * pings. Only platform threads take this object's monitor, and after it that of the {@link AgentProcess}. An
 * application's thread goes through {@link Agent}, which sees to that.
 */
final class Conversation {
    private static final long HELLO_PATIENCE = 60_000;
    private static final long LEAST_PATIENCE = 10_000;
    private static final long NO_PING_PENDING = -1;

    /** Completes with the reply to hello. */
    final CompletableFuture<Reply> ready = new CompletableFuture<>();

    /** Completes with the reason why no more requests are sent. */
    final CompletableFuture<Reply> ended = new CompletableFuture<>();

    /** Completes when a closing store has no grants and no unanswered releases. */
    final CompletableFuture<Void> drained = new CompletableFuture<>();

    private final AgentProcess process;
    private final ScheduledExecutorService timer = Daemons.executor("holdfast-timer");
    private final Map<Long, Consumer<Reply>> calls = new HashMap<>();
    private final Set<Lease> waits = new HashSet<>();
    private final Map<Long, Lease> leases = new HashMap<>();
    private final Set<Lease> renewing = new HashSet<>();

    /** The agent has reported these as lost. It cannot exit before they are released, or their promises end. */
    private final Set<Lease> lostLeases = new HashSet<>();

    private boolean isClosing;
    private int unansweredReleases;
    private ScheduledFuture<?> nextTick;
    private FileChannel pin;
    private long lastId;
    private long lastAnsweredId;
    private long watchdog = HELLO_PATIENCE;

    /** The planned time of the ticks since the unanswered ping. A pause of this JVM thus counts as one tick. */
    private long silence = NO_PING_PENDING;

    Conversation(AgentProcess process) {
        this.process = process;
    }

    void begin(Map<String, Object> hello) {
        Map<String, Object> request = new HashMap<>(hello);
        boolean mustBeShared = request.remove(Options.REQUIRE_SHARED) != null;
        send(request, greeting -> greeted(check(greeting, mustBeShared)));
        process.listen(this::receive, this::disconnected);
    }

    /** Returns the reply to hello, or a failure in its place. A failure that the client has made has no version. */
    private Reply check(Reply greeting, boolean mustBeShared) {
        if (greeting.has("version") && !greeting.list("features").contains("stats")) {
            String text = "the agent " + Launcher.describe(process.command)
                    + " is too old; install the agent of this client's release";
            return Reply.failure("HF_EAGENT", text);
        }
        if (!mustBeShared || !greeting.is("HF_OK") || greeting.number("shared") != 0) return greeting;
        String text = "the store " + greeting.text("url") + " excludes no other machine, "
                + "but a shared store is required; name a server in the URL or in HOLDFAST_STORE";
        return Reply.failure("HF_EUNSUPPORTED", text);
    }

    private synchronized void greeted(Reply greeting) {
        Reply outcome = hasEnded() ? ended.join() : openPin(greeting);
        if (outcome.is("HF_OK")) {
            watchdog = outcome.number("watchdog");
            tickWithin(watchdog / 10);
        } else {
            end(outcome);
            timer.shutdownNow(); // in an outage many agents fail, and their idle threads would pile up
        }
        ready.complete(outcome);
    }

    /** While the pin is open, SQLite keeps the locks of an agent that was killed. */
    private Reply openPin(Reply greeting) {
        String path = greeting.text("pin");
        try {
            if (path != null) pin = FileChannel.open(Path.of(path), READ, WRITE);
            return greeting;
        } catch (IOException | InvalidPathException e) {
            return Reply.failure("HF_EREFUSED", "SQLite needs an agent that shares this program's files: " + e);
        }
    }

    private boolean hasEnded() {
        return ended.isDone();
    }

    synchronized void acquire(Lease lease, Map<String, Object> request) {
        Moment asked = Moment.now();
        if (isClosing) {
            lease.reply.complete(Reply.CLOSED);
        } else {
            waits.add(lease);
            lease.id = send(request, reply -> arrive(lease, reply, asked));
        }
    }

    /** If a grant was delayed, little of its time may be left. The client then asks for a new deadline first. */
    private void arrive(Lease lease, Reply reply, Moment asked) {
        lease.update(asked, reply);
        if (!reply.is("HF_OK") || !lease.isHalfOver()) {
            endWait(lease, reply);
            return;
        }
        Moment pinged = Moment.now();
        send(Map.of("op", "ping"), pong -> {
            lease.extend(pinged, pong.grants().getOrDefault(lease.id, 0L));
            endWait(lease, reply);
        });
    }

    private void endWait(Lease lease, Reply reply) {
        lease.reply.complete(register(lease, reply));
    }

    /** Returns the outcome of a wait, and begins to ping for a grant. */
    private synchronized Reply register(Lease lease, Reply reply) {
        boolean wasWithdrawn = !waits.remove(lease);
        if (wasWithdrawn) return Reply.CLOSED;
        if (!reply.is("HF_OK")) return reply;
        if (hasEnded()) return ended.join();
        leases.put(lease.id, lease);
        tickWithin(lease.untilTick());
        return reply;
    }

    void extend(Lease lease, long millis, Consumer<Reply> done) {
        prolong(lease, Map.of("op", "extend", "of", lease.id, "lease", millis), done);
    }

    void keep(Lease lease, Consumer<Reply> done) {
        prolong(lease, Map.of("op", "keep", "of", lease.id), reply -> {
            if (reply.is("HF_OK")) lease.makeFirm();
            done.accept(reply);
        });
    }

    private void prolong(Lease lease, Map<String, Object> request, Consumer<Reply> done) {
        Moment asked = Moment.now();
        send(request, reply -> {
            if (reply.is("HF_OK")) lease.update(asked, reply);
            if (reply.is("HF_LOST")) lease.end(true);
            done.accept(reply);
        });
    }

    private void release(Lease lease) {
        release(lease, Map.of(), reply -> {});
    }

    synchronized void release(Lease lease, Map<String, Object> members, Consumer<Reply> done) {
        Map<String, Object> request = new HashMap<>(members);
        request.put("op", "release");
        request.put("of", lease.id);
        lease.end(false);
        waits.remove(lease);
        leases.remove(lease.id);
        lostLeases.remove(lease);
        unansweredReleases++;
        send(request, outcome -> {
            if (outcome.is("HF_LOST")) lease.reportLoss();
            done.accept(outcome);
            released();
        });
    }

    private synchronized void released() {
        unansweredReleases--;
        checkDrained();
    }

    synchronized long send(Map<String, Object> request, Consumer<Reply> done) {
        if (hasEnded()) {
            done.accept(ended.join());
            return 0;
        }
        lastId++;
        calls.put(lastId, done);
        tickWithin(watchdog / 10);
        process.write(Json.line(lastId, request), lastAnsweredId == lastId - 1);
        return lastId;
    }

    private void receive(Reply reply) {
        Consumer<Reply> done = record(reply);
        if (done != null) done.accept(reply);
    }

    /** Notes a reply or a loss, and returns the callback that waits for it, if there is one. */
    private synchronized Consumer<Reply> record(Reply reply) {
        if (reply.number("id") == lastId) lastAnsweredId = lastId;
        Lease lost = leases.remove(reply.number("lost"));
        if (lost != null) {
            lost.end(true);
            lostLeases.add(lost);
        }
        return calls.remove(reply.number("id"));
    }

    /** Ends the conversation. Nobody waits for the agent's last figures, which the reader passes on if they come. */
    synchronized void close(Consumer<Reply> onStats) {
        leases.values().forEach(Lease::reportClose);
        leases.values().forEach(lease -> lease.end(true));
        long id = isConnected() ? send(Map.of("op", "stats"), reply -> {}) : 0;
        end(Reply.CLOSED);
        if (id != 0) calls.put(id, onStats);
    }

    private boolean isConnected() {
        return ready.getNow(Reply.CLOSED).is("HF_OK");
    }

    synchronized void beginClosing() {
        isClosing = true;
        for (Lease wait : List.copyOf(waits)) {
            release(wait);
            wait.reply.complete(Reply.CLOSED);
        }
        checkDrained();
    }

    private void checkDrained() {
        if (isClosing && !hasGrants() && unansweredReleases == 0) drained.complete(null);
    }

    private boolean hasGrants() {
        return !leases.isEmpty() || !lostLeases.isEmpty();
    }

    private void disconnected(String cause) {
        end(Reply.failure("HF_EAGENT", "the agent has ended, or is no 'holdfast serve'; " + cause));
    }

    /** Fails all calls. The leases last until their deadlines, and so must the pin. */
    synchronized void end(Reply reason) {
        if (hasEnded()) return;
        ended.complete(reason);
        calls.values().forEach(done -> done.accept(reason));
        calls.clear();
        drained.complete(null);
        process.closeInput();
        if (pin != null) timer.schedule(this::closePin, longestPromise(), MILLISECONDS);
    }

    /** Only the promise of a firm lease reaches further than the watchdog. */
    private long longestPromise() {
        return leases.values().stream().mapToLong(Lease::promiseLeft).reduce(watchdog, Math::max);
    }

    private synchronized void closePin() {
        try {
            pin.close();
        } catch (IOException e) {
            // Nothing was written, so nothing is lost.
        }
    }

    synchronized void tickWithin(long millis) {
        if (nextTick != null && nextTick.getDelay(MILLISECONDS) <= millis) return;
        ScheduledFuture<?> sooner = timer.schedule(this::tick, millis, MILLISECONDS);
        cancelTick(); // only now, so that an error in the caller's thread cannot stop the pings
        nextTick = sooner;
    }

    private void cancelTick() {
        if (nextTick != null) nextTick.cancel(false);
        nextTick = null;
    }

    /** Signals losses, and pings, because the agent frees the locks of a program that is silent. */
    private synchronized void tick() {
        cancelTick();
        List.copyOf(leases.values()).forEach(this::tend);
        lostLeases.removeIf(lease -> lease.promiseLeft() <= 0);
        checkDrained();
        if (!hasGrants() && (calls.isEmpty() || hasEnded())) return;
        long interval = leases.values().stream()
                .filter(lease -> !lease.hasEnded())
                .mapToLong(Lease::untilTick)
                .reduce(watchdog / 10, Math::min);
        tickWithin(interval);
        if (silence == NO_PING_PENDING) {
            ping();
        } else {
            countSilence(interval);
        }
    }

    /** A lost lease with an owner stays listed, so that the end of its thread still releases it. */
    private void tend(Lease lease) {
        Thread owner = lease.owner;
        if (owner != null && !owner.isAlive()) {
            release(lease);
            Daemons.report(lease::reportRelease);
        } else if (lease.hasEnded()) {
            if (owner == null) leases.remove(lease.id);
        } else {
            renewIfDue(lease);
        }
    }

    synchronized void renewIfDue(Lease lease) {
        boolean isDue = lease.needsRenewal && lease.endsWithin(watchdog * 2 / 3) && !lease.hasEnded();
        if (isDue && renewing.add(lease)) extend(lease, watchdog, reply -> renewed(lease));
    }

    private synchronized void renewed(Lease lease) {
        renewing.remove(lease);
    }

    private void countSilence(long millis) {
        silence += millis;
        if (silence <= Math.max(watchdog, LEAST_PATIENCE)) return;
        process.killSilent();
        end(Reply.failure("HF_EAGENT", "the agent does not answer"));
    }

    private void ping() {
        Moment asked = Moment.now();
        silence = 0;
        send(Map.of("op", "ping"), pong -> extendAll(asked, pong));
    }

    private synchronized void extendAll(Moment asked, Reply pong) {
        silence = NO_PING_PENDING;
        pong.grants().forEach((id, valid) -> {
            Lease lease = leases.get(id);
            if (lease != null) lease.extend(asked, valid);
        });
    }
}
