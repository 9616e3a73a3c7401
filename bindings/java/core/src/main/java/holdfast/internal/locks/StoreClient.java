// SPDX-License-Identifier: MIT
package holdfast.internal.locks;

import holdfast.Holder;
import holdfast.HoldfastException;
import holdfast.internal.agent.Agents;
import holdfast.internal.agent.Reply;
import holdfast.internal.base.Interrupts;
import holdfast.internal.base.Note;
import holdfast.internal.counts.GrantWatch;
import holdfast.internal.counts.Tally;
import holdfast.internal.jdbc.Database;
import holdfast.internal.jdbc.Framework;
import holdfast.internal.values.Names;
import holdfast.internal.values.Options;
import java.lang.System.Logger.Level;
import java.time.Duration;
import java.time.Instant;
import java.util.Collection;
import java.util.HashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.Consumer;
import java.util.function.Function;

/** The inside of a {@code Store}: its agents, and what each of its threads holds. */
public final class StoreClient {
    static final String KEPT_LOCKS = "a lock that was released may be waiting for a commit, so wait longer with "
            + "waitAtMost, or give lockOnly to the locks that protect no rows";

    private final ThreadLocal<Holds> holds = ThreadLocal.withInitial(Holds::new);
    public final HeldPermits heldPermits = new HeldPermits();
    private final AtomicBoolean hasWarnedOfOwnGrant = new AtomicBoolean();
    public final Agents agents;
    /** The names whose holders this store is removing now. */
    private final Collection<String> breaking = new ConcurrentLinkedQueue<>();

    /** The names that transactions keep beyond their unlock, with their holds. */
    public final Map<String, Hold> keptNames = new ConcurrentHashMap<>();

    public final Tally tally = new Tally();
    public final PoolWaits poolWaits = new PoolWaits();
    /** Null unless the thread's locks follow a framework's transactions. */
    public volatile LockHooks hooks;

    /** An empty URL stands for the machine's store. */
    public StoreClient(String url, Map<String, Object> options) {
        agents = new Agents(tally, url, options);
        if (!agents.isLazy) agents.requireGreeting();
    }

    /** Replaces the null in a test's mock of a store. It starts no agent unless a transaction locks through it. */
    public static StoreClient orStandIn(StoreClient client) {
        return client != null ? client : new StoreClient("memory:", Map.of(Options.LAZY, true));
    }

    public List<Holder> holders(String name) {
        Names.check(name);
        Reply reply = ask(Map.of("op", "holders", "names", List.of(name)));
        List<Map<String, Object>> entries = reply.list("holders");
        return entries.stream().map(Reply::new).map(StoreClient::holderOf).toList();
    }

    private static Holder holderOf(Reply entry) {
        String fence = entry.text("fence");
        return new Holder(
                Holder.Mode.valueOf(entry.text("mode").toUpperCase(Locale.ROOT)),
                entry.text("host"),
                entry.text("program"),
                entry.number("pid"),
                entry.text("note"),
                Instant.ofEpochMilli(entry.number("since")),
                Duration.ofMillis(entry.number("left")),
                entry.number("weight"),
                fence.isEmpty() ? 0 : Long.parseLong(fence),
                entry.text("claim"));
    }

    /** Removes each holder by its claim, so that one who has come since the listing stays. */
    public int remove(String name, List<Holder> holders) {
        long removed = 0;
        breaking.add(name);
        try {
            for (Holder holder : holders) {
                Map<String, Object> request = Map.of("op", "break", "names", List.of(name), "claim", holder.claim());
                removed += ask(request).number("removed");
            }
        } finally {
            breaking.remove(name);
        }
        return (int) removed;
    }

    private Reply ask(Map<String, Object> request) {
        Reply reply = Interrupts.outlast(agents::greeted).call(request).join();
        reply.requireOk("");
        return reply;
    }

    /** Returns what the calling thread holds. */
    public Holds holds() {
        return holds.get();
    }

    /** Returns a grant that is held, or for "once" perhaps one whose reply is HF_DONE. */
    public GrantState acquire(String op, Collection<String> names, Map<String, Object> options)
            throws InterruptedException {
        Map<String, Object> request = new HashMap<>(options);
        holds().forgetTries();
        if (op.equals("once")) checkOnce(names, request);
        LockHooks transactions = Options.isLockOnly(request) ? null : hooks;
        boolean isEndless = !request.containsKey("wait") && holds().findObstacle(names, Long.MAX_VALUE) == null;
        if (isEndless && transactions != null && transactions.mayDeadlock(names)) request.put("wait", Database.WAIT);
        if (!request.containsKey("wait")) warnOfOwnGrant(names);
        Acquisition acquisition = new Acquisition(agents, op, names, request);
        try {
            return CountedAcquire.around(this, names, () -> awaitAndWatch(acquisition, names));
        } catch (HoldfastException.Busy e) {
            if (transactions != null && acquisition.waitLimit() > 0) e.addSuppressed(new Note(KEPT_LOCKS));
            throw e;
        }
    }

    private static void checkOnce(Collection<String> names, Map<String, Object> request) {
        names.forEach(Framework.CURRENT::beforeOnce);
        if (request.get("every") instanceof String every && !request.containsKey("zone")) HostZone.check(every);
    }

    /**
     * Returns the future of a grant in the form that the application gets. No thread has taken that grant. Once the
     * future has it, only the application can end it, since work may rely on a lock whose grant is unreachable.
     */
    public <T> CompletableFuture<T> acquireAsync(
            String op, Collection<String> names, Map<String, Object> options, Function<GrantState, T> face) {
        CompletableFuture<T> future = new CompletableFuture<>();
        begin(op, names, options, future, grant -> {
            if (!future.complete(face.apply(grant))) grant.discard();
        });
        return future;
    }

    /** Begins a wait that the future's end withdraws, and whose failure goes to that future. */
    void begin(
            String op,
            Collection<String> names,
            Map<String, Object> options,
            CompletableFuture<?> future,
            Consumer<GrantState> onGrant) {
        try {
            if (op.equals("once")) checkOnce(names, options);
            new AsyncAcquire(this, new Acquisition(agents, op, names, options), future, onGrant).start();
        } catch (HoldfastException e) {
            future.completeExceptionally(e);
        }
    }

    /** Tries once for names that serve Holdfast itself, and that neither the metrics nor the log show. */
    public GrantState tryUncounted(String op, List<String> names) throws InterruptedException {
        Map<String, Object> request =
                op.equals("once") ? Map.of("wait", 0L, "keep", 1000L) : Map.of("wait", 0L, "derived", 1L);
        return await(new Acquisition(agents, op, names, request), names);
    }

    private GrantState awaitAndWatch(Acquisition acquisition, Collection<String> names) throws InterruptedException {
        CountedAcquire counted = holds().acquire;
        GrantState grant = counted.ask(() -> await(acquisition, names));
        watch(grant, counted);
        return grant;
    }

    void watch(GrantState grant, CountedAcquire counted) {
        if (grant.reply.is("HF_OK")) grant.lease.watchBy(new GrantWatch(counted.tenure(), grant.names, breaking));
    }

    private GrantState await(Acquisition acquisition, Collection<String> names) throws InterruptedException {
        Runnable afterLock = poolWaits.beforeLock(names, acquisition.waitLimit());
        try {
            return acquisition.run(holds());
        } finally {
            afterLock.run();
        }
    }

    /** This wait cannot be refused, because another thread may close the grant. */
    private void warnOfOwnGrant(Collection<String> names) {
        String name = holds().findUnbound(names);
        if (name == null || hasWarnedOfOwnGrant.getAndSet(true)) return;
        String text = "this thread waits without a limit for %s, whose Grant it has taken itself; unless another "
                + "thread closes that grant, it waits for ever; use asLock() for a re-entrant lock";
        System.getLogger("holdfast").log(Level.WARNING, text.formatted(name));
    }

    /** Prepares an exclusive grant for the application. */
    public GrantState handOut(GrantState grant) {
        LockHooks installed = hooks;
        try {
            if (installed != null) installed.afterGrant(grant);
        } catch (RuntimeException e) {
            grant.end(null);
            throw e;
        }
        return holds().note(grant);
    }
}
