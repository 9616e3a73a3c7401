// SPDX-License-Identifier: MIT
package holdfast;

import java.util.Arrays;

/** As a suppressed exception, it says that an error's commit is in doubt. So that error keeps its class and code. */
@SuppressWarnings("serial")
final class Doubt extends RuntimeException {
    private static final String TEXT =
            "the commit may or may not have succeeded; repeat a call that has a key, or else look at the data";

    private Doubt() {
        super(TEXT, null, false, false);
    }

    static <E extends Throwable> E note(E error) {
        if (!isNotedOn(error)) error.addSuppressed(new Doubt());
        return error;
    }

    /** Takes the error of a commit that may have been sent. */
    static <E extends Throwable> E noteUnlessRefused(E error) {
        return SqlErrors.isCertainRefusal(error) ? error : note(error);
    }

    static boolean isNotedOn(Throwable error) {
        return Arrays.stream(error.getSuppressed()).anyMatch(Doubt.class::isInstance);
    }
}
