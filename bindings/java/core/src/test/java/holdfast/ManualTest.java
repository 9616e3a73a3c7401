// SPDX-License-Identifier: MIT
package holdfast;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;

import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.function.Consumer;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

/** The examples of docs/guide/java.md that need no database and no process of their own, word for word. */
@Timeout(120)
class ManualTest {
    @AutoClose
    final Store store = Store.open("memory:");

    final List<String> done = new ArrayList<>();

    @Test
    @SuppressWarnings("try")
    void theLockOfTheReadmeKeepsASecondCallerOut() throws Exception {
        try (Grant grant = store.lock("order:1001", Option.waitAtMost(Duration.ofSeconds(3)))) {
            ship();
        }
        assertEquals(List.of(), store.holders("order:1001"));
        assertEquals(List.of("shipped"), done);
    }

    @Test
    void anAsynchronousLockCoversItsWork() throws Exception {
        assertEquals("receipt", shipLater("1001").get());
        store.lock("order:1001", Option.waitAtMost(Support.PATIENCE)).close();
        assertEquals(List.of("shipped"), done);
    }

    CompletableFuture<String> shipLater(String id) {
        return store.lockAsync("order:" + id, Option.waitAtMost(Duration.ofSeconds(3)))
                .thenCompose(grant -> CompletableFuture.completedFuture(id)
                        .thenCompose(this::callCarrier)
                        .whenComplete((receipt, error) -> grant.closeAsync()));
    }

    CompletableFuture<String> callCarrier(String id) {
        return CompletableFuture.runAsync(this::ship).thenApply(_ -> "receipt");
    }

    void ship() {
        assertThrows(HoldfastException.Busy.class, () -> store.lock("order:1001", Option.waitAtMost(Duration.ZERO)));
        done.add("shipped");
    }

    @Test
    void workThatIsDoneOnce() throws Exception {
        for (int call = 0; call < 2; call++) {
            String receipt = store.once("invoice:1001", grant -> sendInvoice(), Option.keep(Duration.ofDays(7)));
            assertEquals("sent", receipt);
        }
        assertEquals(List.of("invoice"), done);
    }

    @Test
    void aNightlyJobRunsOnceInItsPeriod() throws Exception {
        for (int call = 0; call < 3; call++) {
            Option[] nightly = {Option.every("0 2 * * *"), Option.jvmZone()};
            store.once("statistics", grant -> summarize(grant.period()), nightly);
        }
        assertFalse(done.isEmpty());
        assertEquals(done.stream().distinct().toList(), done);
    }

    String sendInvoice() {
        done.add("invoice");
        return "sent";
    }

    String summarize(String day) {
        done.add(day);
        return day;
    }

    static void importRows(Store store, List<String> rows, Consumer<String> importer) throws InterruptedException {
        try (Grant grant = store.lock("import")) {
            for (String row : rows) {
                grant.requireHeld();
                importer.accept(row);
            }
        }
    }

    @Test
    void anImportStopsWhenItsLockIsLost() {
        try (Store store = Store.open("memory:")) {
            List<String> imported = new ArrayList<>();
            Consumer<String> importer = row -> {
                imported.add(row);
                store.forceUnlock("import");
            };
            assertThrows(HoldfastException.Lost.class, () -> importRows(store, List.of("first", "second"), importer));
            assertEquals(List.of("first"), imported);
        }
    }

    @Test
    void aLeaderLeadsAgainAfterALoss() {
        assertThrows(InterruptedException.class, this::lead);
        assertEquals(List.of("step", "step"), done);
    }

    void lead() throws InterruptedException {
        while (true) {
            try (Grant grant = store.lock("leader")) {
                while (true) {
                    grant.requireHeld();
                    leadOneStep();
                }
            } catch (HoldfastException.Lost e) {
                System.err.println("no longer the leader");
            }
        }
    }

    void leadOneStep() throws InterruptedException {
        assertThrows(HoldfastException.Busy.class, () -> store.lock("leader", Option.waitAtMost(Duration.ZERO)));
        done.add("step");
        if (done.size() == 2) throw new InterruptedException();
        store.forceUnlock("leader");
    }
}
