// SPDX-License-Identifier: MIT
package holdfast;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;

import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.TimeUnit;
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
    void aThreadLock() throws Exception {
        ThreadLock lock = store.asLock("order:1001");
        if (lock.tryLock(3, 30, TimeUnit.SECONDS)) {
            try {
                ship();
            } finally {
                lock.unlock();
            }
        }
        assertEquals(List.of("shipped"), done);
    }

    void ship() {
        done.add("shipped");
    }

    @Test
    void workThatIsDoneOnce() throws Exception {
        for (int call = 0; call < 2; call++) {
            String receipt = store.once("invoice:1001", grant -> sendInvoice(), Option.keep(Duration.ofDays(7)));
            assertEquals("sent", receipt);
        }
        Option[] nightly = {Option.every("0 2 * * *"), Option.jvmZone()};
        store.once("statistics", grant -> summarize(grant.period()), nightly);
        assertEquals(List.of("invoice", "statistics"), done);
    }

    String sendInvoice() {
        done.add("invoice");
        return "sent";
    }

    String summarize(String day) {
        done.add("statistics");
        return day;
    }

    static void importRows(Store store, List<String> rows, Consumer<String> importer) throws InterruptedException {
        try (Grant grant = store.lock("import")) {
            for (String row : rows) {
                if (!grant.isHeld()) break;
                importer.accept(row);
            }
        } catch (HoldfastException.Lost e) {
            System.err.println("the import has lost its lock, and another import may have begun");
        }
    }

    @Test
    void anImportStopsWhenItsLockIsLost() throws InterruptedException {
        try (Store store = Store.open("memory:")) {
            List<String> imported = new ArrayList<>();
            importRows(store, List.of("first", "second"), row -> {
                imported.add(row);
                store.forceUnlock("import");
            });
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
                while (grant.isHeld()) leadOneStep();
            } catch (HoldfastException.Lost e) {
                System.err.println("no longer the leader");
            }
        }
    }

    void leadOneStep() throws InterruptedException {
        done.add("step");
        if (done.size() == 2) throw new InterruptedException();
        store.forceUnlock("leader");
    }
}
