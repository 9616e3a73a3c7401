// SPDX-License-Identifier: MIT
package holdfast.internal.locks;

import holdfast.HoldfastException;
import holdfast.internal.base.Futures;
import holdfast.internal.base.Utf8;
import holdfast.internal.base.Work;
import holdfast.internal.jdbc.OpenTransaction;
import holdfast.internal.jdbc.WriteWatch;
import holdfast.internal.values.Cancellation;
import holdfast.internal.values.Encoding;
import holdfast.internal.values.Names;
import holdfast.internal.values.Results;
import java.util.HexFormat;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.function.Function;

/** One call of {@code Store.once} or {@code Store.onceAsync}. */
public record Once<T>(StoreClient store, String name, Encoding<T> codec, Map<String, Object> options) {
    public <E extends Exception> T run(Work.With<GrantState, T, E> work) throws E, InterruptedException {
        check();
        GrantState grant = store.acquire("once", List.of(name), options);
        if (grant.reply.is("HF_DONE")) return decode(grant.reply.text("result"));
        store.holds().bind(grant);
        try {
            return workAndMark(work, grant);
        } catch (Throwable error) {
            try (grant) { // it releases, and adds a loss to the error
                throw error;
            }
        }
    }

    private void check() {
        Names.check(name);
        if (options.containsKey("keep") || options.containsKey("every")) return;
        String text = "a store forgets that " + name + " is done, so say when: give Option.keep, longer than the "
                + "latest repeat that you expect, or Option.every for a periodic job";
        throw HoldfastException.of("HF_EINVALID", text);
    }

    /** Work that has begun keeps its lock and gets its mark, whatever becomes of the future. */
    public CompletableFuture<T> runAsync(Function<GrantState, ? extends CompletionStage<T>> work) {
        try {
            check();
        } catch (HoldfastException e) {
            return CompletableFuture.failedFuture(e);
        }
        CompletableFuture<T> future = new CompletableFuture<>();
        store.begin("once", List.of(name), options, future, grant -> {
            if (grant.reply.is("HF_DONE")) Futures.completeWith(future, () -> decode(grant.reply.text("result")));
            else if (!future.isDone()) beginWork(work, grant, future);
            else grant.discard();
        });
        return future;
    }

    /** The work may end on any thread, such as an event loop, which must not wait for the mark. */
    private void beginWork(
            Function<GrantState, ? extends CompletionStage<T>> work, GrantState grant, CompletableFuture<T> future) {
        CompletableFuture.completedFuture(grant)
                .thenCompose(held -> Objects.requireNonNull(work.apply(held), "the work has returned no stage"))
                .whenCompleteAsync(
                        (result, error) -> Futures.completeWith(future, () -> endWork(grant, result, error)),
                        store.agents.callbacks);
    }

    private T endWork(GrantState grant, T result, Throwable error) throws Throwable {
        try (grant) { // it releases, and adds a loss to the error
            if (error != null) throw Futures.unwrap(error);
            return markDone(grant, result);
        }
    }

    private <E extends Exception> T workAndMark(Work.With<GrantState, T, E> work, GrantState grant) throws E {
        WriteWatch watch = new WriteWatch();
        if (!watch.canTell()) throw refuseUnwatched();
        T result = work.run(grant);
        if (watch.hasWritten()) throw refuseCommit(watch.transaction, grant);
        Cancellation.requireNone(name);
        return markDone(grant, result);
    }

    private T markDone(GrantState grant, T result) {
        Encoding.Encoded<T> encoded = encode(result);
        mark(grant, encoded.stored());
        return encoded.result();
    }

    private HoldfastException refuseUnwatched() {
        String text = "the open transaction has failed or does not count its writes, with which the store's mark of "
                + name + " could not commit; call this outside the transaction, or use SpringGuards.onceIn";
        return HoldfastException.of("HF_ETRANSACTION", text);
    }

    /** The work may have had an effect outside the database too. So it is marked, but no later call succeeds. */
    private HoldfastException refuseCommit(OpenTransaction transaction, GrantState grant) {
        String remedy = "; use Jdbc.onceIn or SpringGuards.onceIn, or write outside the work; to let it run again, "
                + "check its other effects, and remove its mark with 'holdfast forget'";
        String text = "the work of " + name + " has written in an open transaction, with which a store's mark cannot "
                + "commit, so those writes are rolled back";
        HoldfastException refusal = HoldfastException.of("HF_ETRANSACTION", text + remedy);
        transaction.failCommit(refusal);
        mark(grant, Results.lost("its writes in an open transaction were rolled back" + remedy));
        return refusal;
    }

    private void mark(GrantState grant, byte[] result) {
        String stored = HexFormat.of().formatHex(Results.forStore(result));
        grant.complete(stored).requireOk("; the work of " + name + " has run, but may run again");
    }

    /** The work is done even if its result cannot be stored. Later callers then get HF_RESULT_LOST. */
    private Encoding.Encoded<T> encode(T result) {
        if (codec == Encoding.TEXT_OR_JSON) return new Encoding.Encoded<>(encodeText((String) result), result);
        try {
            return codec.encode(name, result);
        } catch (HoldfastException e) {
            return new Encoding.Encoded<>(Results.lost(e.getMessage()), result);
        }
    }

    private static byte[] encodeText(String text) {
        if ("".equals(text)) return new byte[0];
        boolean isText = text == null || Utf8.canEncode(text);
        return isText ? Results.ofText(text) : Results.lost("the text has a lone surrogate");
    }

    private T decode(String stored) {
        return codec.decode(name, HexFormat.of().parseHex(stored));
    }
}
