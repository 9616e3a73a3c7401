// SPDX-License-Identifier: MIT
package holdfast;

import java.lang.StackWalker.StackFrame;
import java.lang.System.Logger.Level;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.stream.Stream;
import org.springframework.transaction.support.TransactionSynchronization;
import org.springframework.transaction.support.TransactionSynchronizationManager;

/** Warns once of each place where an application's locks and transactions can lose updates. */
final class SpringWarnings {
    private final Set<String> seen = ConcurrentHashMap.newKeySet();

    void warn(String text) {
        warnOnceFor(text, text);
    }

    void warnOnceFor(String subject, String text) {
        if (seen.add(subject)) System.getLogger("holdfast").log(Level.WARNING, text);
    }

    void warnAtCommit(String problem) {
        TransactionSynchronizationManager.registerSynchronization(new AtCommit(this, inTransaction(problem)));
    }

    /** Spring keeps its callbacks in a set, so a loop of unlocks adds only one. */
    private record AtCommit(SpringWarnings warnings, String text) implements TransactionSynchronization {
        @Override
        public void beforeCommit(boolean readOnly) {
            warnings.warn(text);
        }
    }

    /** Call it for a lock that is younger than its transaction. It asks the server only once for each place. */
    void checkIsolation() {
        String place = inTransaction(caller());
        Integer level = TransactionSynchronizationManager.getCurrentTransactionIsolationLevel();
        if (!seen.add(place + " at " + level) || !OldSnapshot.isPossible()) return;
        warn(place + " locks inside a transaction whose snapshot may be older than the lock. That can lose the update "
                + "of a holder without a guard, such as Redisson or a statement in autocommit" + Jdbc.READ_COMMITTED);
    }

    /** The transaction's name tells apart the places that share a helper. */
    private static String inTransaction(String text) {
        String name = TransactionSynchronizationManager.getCurrentTransactionName();
        return name == null ? text : "In " + name + ", " + text;
    }

    static String caller() {
        return StackWalker.getInstance()
                .walk(frames -> frames.filter(SpringWarnings::isOfApplication).findFirst())
                .map(StackFrame::toString)
                .orElse("a thread");
    }

    private static boolean isOfApplication(StackFrame frame) {
        String name = frame.getClassName();
        return !name.contains("$$SpringCGLIB$$")
                && Stream.of("holdfast.", "org.springframework.", "java.", "jdk.", "io.seata.", "org.apache.seata.")
                        .noneMatch(name::startsWith);
    }
}
