// SPDX-License-Identifier: MIT
package ledger;

import holdfast.HoldfastException;
import jakarta.persistence.NoResultException;
import jakarta.persistence.OptimisticLockException;
import java.util.List;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import ledger.Program.Action;
import ledger.Program.Change;
import ledger.Program.Kind;
import ledger.Program.Rival;
import org.springframework.dao.OptimisticLockingFailureException;

/**
 * How a program's run with Holdfast compares with its control, the run with FOR UPDATE. A result is right if the
 * control also has it when the rival commits between the program's transactions, and loses no update there.
 */
enum Verdict {
    SAME(false),
    /** The result is right, and differs from the control's, which may be wrong or a failure. */
    RIGHT(false),
    BOTH_FAIL(false),
    /** The lock has found a new version, a deleted row, or a rival's change to what the program has changed too. */
    CONFLICT(false),
    BOTH_WRONG(false),
    /** The rule's one limit: the program has used a row before its lock, and no version protects that row. */
    DECIDED_BEFORE_LOCK(false),
    REFUSED_WITHOUT_CONFLICT(true),
    FAILS_WITHOUT_RIVAL(true),
    DIFFERS_WITHOUT_RIVAL(true),
    FAILS_OTHERWISE(true),
    LOSES_UPDATE(true),
    WRONG_ROW(true),
    FALSE_ANSWER(true);

    final boolean isFault;

    Verdict(boolean isFault) {
        this.isFault = isFault;
    }

    record Trial(Ledger ledger, Locks locks, Program program, long otherId) {
        Run run(boolean isControl, int rivalStep) {
            return new Run(ledger, program, isControl ? null : locks, rivalStep, otherId);
        }

        Verdict withoutRival(Run control, Run product) {
            if (control.failure != null) throw new AssertionError("the control fails: " + program, control.failure);
            if (product.failure != null) return FAILS_WITHOUT_RIVAL;
            return product.hasSameResult(control) && !product.hasChangedObject ? SAME : DIFFERS_WITHOUT_RIVAL;
        }

        Verdict withRival(Run control, Run product) {
            for (Kind kind : Kind.values()) {
                boolean isProtected = kind == program.account() || !control.hasLostUpdate(kind);
                if (isProtected && product.hasLostUpdate(kind)) return LOSES_UPDATE;
            }
            if (Stream.of(control, product).allMatch(each -> each.failure instanceof NoResultException)) return SAME;
            if (product.failure != null) return ofFailure(control, product);
            if (product.hasSameResult(control)) return SAME;
            List<Run> serial = betweenTransactions()
                    .mapToObj(step -> run(true, step))
                    .filter(each -> Stream.of(Kind.values()).noneMatch(each::hasLostUpdate))
                    .toList();
            if (serial.stream().anyMatch(product::hasSameResult)) return RIGHT;
            if (control.failure == null && serial.stream().noneMatch(control::hasSameResult)) return BOTH_WRONG;
            if (product.hasDecidedBeforeLock && !hasCheckedVersion()) return DECIDED_BEFORE_LOCK;
            return serial.stream().anyMatch(each -> each.rows.equals(product.rows)) ? FALSE_ANSWER : WRONG_ROW;
        }

        private Verdict ofFailure(Run control, Run product) {
            if (!isRefusal(product.failure)) return FAILS_OTHERWISE;
            if (control.failure != null) return BOTH_FAIL;
            Rival rival = program.rival();
            boolean collides = Stream.of(Action.CHANGE, Action.ADD_PART)
                    .anyMatch(action -> program.steps().contains(new Program.Step(action, rival.kind())));
            boolean isConflict = hasCheckedVersion() || rival.change() == Change.DELETED_PART || collides;
            return product.wasStaleAtLock && isConflict ? CONFLICT : REFUSED_WITHOUT_CONFLICT;
        }

        /** Tells whether the rival's row has a version that the lock does not name. */
        private boolean hasCheckedVersion() {
            Kind kind = program.rival().kind();
            return kind.isVersioned() && !(locks == ledger.namingLocks && kind == program.account());
        }

        private IntStream betweenTransactions() {
            List<Program.Step> steps = program.steps();
            return IntStream.rangeClosed(0, steps.size())
                    .filter(i -> i == 0 || i == steps.size() || steps.get(i - 1).action() == Action.COMMIT);
        }
    }

    private static boolean isRefusal(Throwable failure) {
        return Stream.of(OptimisticLockingFailureException.class, OptimisticLockException.class)
                        .anyMatch(type -> type.isInstance(failure))
                || failure instanceof HoldfastException.Retry
                || (failure instanceof HoldfastException && failure.getMessage().contains("call its getter again"));
    }
}
