// SPDX-License-Identifier: MIT
package holdfast;

import java.util.Arrays;
import java.util.IdentityHashMap;
import java.util.Map;
import java.util.function.Consumer;
import java.util.function.Supplier;

/**
 * The entities that a request had loaded before a call with retries. The rollback of one attempt detaches them. If the
 * next attempt changed them, it would commit without those changes.
 */
final class EarlierEntities {
    /** The values of an entity before the work, and the means to read and write its present ones. */
    record State(Object[] before, Supplier<Object[]> reader, Consumer<Object[]> writer) {}

    private final Map<Object, State> all = new IdentityHashMap<>();
    private final Map<Object, State> detached = new IdentityHashMap<>();
    /** Null before the first attempt. */
    private Runnable versionCheck;

    /** The first attempt notes the versions. Later ones check them, since the caller does not repeat its checks. */
    void checkVersions(Supplier<Runnable> watch) {
        if (versionCheck == null) versionCheck = watch.get();
        else versionCheck.run();
    }

    /** Takes the entities that are managed now. Detached ones get their values back, so that any change will show. */
    void beginAttempt(Map<Object, State> managed) {
        detached.putAll(all);
        managed.keySet().forEach(detached::remove);
        detached.values().forEach(state -> state.writer().accept(state.before()));
        all.putAll(managed);
    }

    void requireNoLostChange() {
        for (State state : detached.values()) {
            if (!Arrays.equals(state.before(), state.reader().get())) {
                throw HoldfastException.of(
                        "HF_ETRANSACTION",
                        "the repeated work has changed an entity that the "
                                + "rollback had detached; a work with retries must load its entities itself");
            }
        }
    }
}
