// SPDX-License-Identifier: MIT
package holdfast.internal.base;

import java.util.Collections;
import java.util.IdentityHashMap;
import java.util.Set;
import java.util.stream.Stream;

/** Follows the causes of an error. */
public final class Causes {
    private static final Class<?> FAILED_ROLLBACK =
            Libraries.find("org.springframework.transaction.TransactionSystemException");

    private Causes() {}

    /** Returns the error itself, and then its causes. */
    public static Stream<Throwable> of(Throwable error) {
        Set<Throwable> seen = Collections.newSetFromMap(new IdentityHashMap<>());
        return Stream.iterate(error, cause -> cause != null && seen.add(cause), Causes::next);
    }

    /** MySQL's deadlock also fails the rollback of a NESTED transaction, whose exception then hides the deadlock. */
    private static Throwable next(Throwable error) {
        if (FAILED_ROLLBACK == null || !FAILED_ROLLBACK.isInstance(error)) return error.getCause();
        try {
            return (Throwable) Libraries.get(error, "getOriginalException");
        } catch (ReflectiveOperationException e) {
            return error.getCause();
        }
    }
}
