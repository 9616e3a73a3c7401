// SPDX-License-Identifier: MIT
package holdfast.internal.locks;

import holdfast.HoldfastException;
import holdfast.internal.base.Moment;
import holdfast.internal.jdbc.Database;
import java.util.function.BooleanSupplier;

/**
 * A thread's refused tries of one name, with no other lock call in between. Such a loop is a wait without a timeout,
 * so it has the same limit if it may be part of a deadlock.
 *
 * @param began when the first try began
 * @param isStuck from {@link LockHooks#watchTries}
 */
record RefusedTries(String name, Moment began, BooleanSupplier isStuck) {
    /** Returns the series that this refused try continues or begins. The earlier one may be null. */
    static RefusedTries add(RefusedTries earlier, String name, Moment began, LockHooks hooks) {
        if (earlier != null && earlier.name.equals(name)) {
            if (earlier.began.elapsed() - began.elapsed() < Database.WAIT) return earlier;
            if (earlier.isStuck.getAsBoolean()) {
                String text = "a transaction has tried the lock " + name + " in vain for 10 seconds; ";
                throw HoldfastException.of("HF_BUSY", text + StoreClient.KEPT_LOCKS);
            }
        }
        return new RefusedTries(name, began, hooks.watchTries());
    }
}
