// SPDX-License-Identifier: MIT
package swap;

import java.util.List;

/** A part of a generated program. */
sealed interface Step {
    enum Kind {
        REQUIRED,
        READ_COMMITTED,
        READ_ONLY,
        REQUIRES_NEW,
        SAVEPOINT
    }

    enum Lease {
        NONE,
        LONG,
        /** It ends after the unlock, but before the transaction does. */
        SHORT,
        /** The work outlasts it, and unlocks only if it still has the lock. */
        OUTLASTED,
        /** It is left to run out. */
        ABANDONED
    }

    /** A plain read, which opens the snapshot. */
    record Read() implements Step {}

    /** Inserts a row into the journal, which needs no lock. */
    record Insert(int id) implements Step {}

    /** Adds 1 to a counter in one statement, which locks its row, and notes that in the journal. */
    record Add(int id, int counter) implements Step {}

    /** The same with a read and a write, which is right only under the counter's lock. */
    record ReadAndWrite(int id, int counter) implements Step {}

    record Transaction(Kind kind, boolean rollsBack, List<Step> body) implements Step {}

    /** A name with "#" stands for one that no other run uses. */
    record Lock(String name, Lease lease, List<Step> body) implements Step {}

    /** Runs its body on a pooled thread, and waits for that. */
    record Task(List<Step> body) implements Step {}
}
