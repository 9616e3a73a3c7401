// SPDX-License-Identifier: MIT
package ledger;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.util.ArrayList;
import java.util.EnumMap;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** Runs generated programs with FOR UPDATE and with Holdfast. -Dprograms and -Dseed choose them. */
class ProgramsTest {
    private final Map<Verdict, Integer> counts = new EnumMap<>(Verdict.class);
    private final List<String> faults = new ArrayList<>();

    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    @Timeout(3600)
    void noProgramIsWorseThanWithForUpdate(boolean namesAccounts) {
        long first = Long.getLong("seed", 0);
        try (Ledger ledger = new Ledger(List.of())) {
            Locks locks = namesAccounts ? ledger.namingLocks : ledger.locks;
            long otherId = ledger.newItems();
            for (long seed = first; seed < first + Long.getLong("programs", 300); seed++) {
                Verdict.Trial trial = new Verdict.Trial(ledger, locks, Program.of(seed), otherId);
                judge(trial, Run.NO_RIVAL);
                judge(trial, trial.program().rival().step());
            }
        }
        System.out.println("programs: " + (namesAccounts ? "with refresh " : "with no option ") + counts);
        assertEquals("", String.join("\n", faults));
        assertTrue(counts.size() > 1 || Long.getLong("programs", 300) < 20, "the rival has changed no outcome");
    }

    /** At this level, MySQL reloads ahead of a lock, and a second lock may need no reload. */
    @Test
    @Timeout(3600)
    void withoutARivalALockChangesNothingAtRepeatableRead() {
        long first = Long.getLong("seed", 0);
        String level = "spring.datasource.hikari.transaction-isolation=TRANSACTION_REPEATABLE_READ";
        try (Ledger ledger = new Ledger(List.of(), level)) {
            long otherId = ledger.newItems();
            for (long seed = first; seed < first + Long.getLong("programs", 300); seed++) {
                judge(new Verdict.Trial(ledger, ledger.locks, Program.of(seed), otherId), Run.NO_RIVAL);
            }
        }
        System.out.println("programs: without a rival, at REPEATABLE READ " + counts);
        assertEquals("", String.join("\n", faults));
    }

    private void judge(Verdict.Trial trial, int step) {
        Run control = trial.run(true, step);
        Run product = trial.run(false, step);
        Verdict verdict =
                step == Run.NO_RIVAL ? trial.withoutRival(control, product) : trial.withRival(control, product);
        counts.merge(verdict, 1, Integer::sum);
        if (!verdict.isFault) return;
        String report = "%s %s%n  FOR UPDATE: %s%n  Holdfast:   %s";
        faults.add(report.formatted(verdict, trial.program(), control, product));
    }
}
