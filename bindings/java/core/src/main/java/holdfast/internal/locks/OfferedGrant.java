// SPDX-License-Identifier: MIT
package holdfast.internal.locks;

import java.lang.System.Logger.Level;
import java.lang.ref.Cleaner;
import java.util.concurrent.atomic.AtomicBoolean;

/** A grant that a future gives out, with the object through which the application closes it. */
final class OfferedGrant {
    private final GrantState grant;
    private final Object face;
    private final AtomicBoolean isWatched = new AtomicBoolean();

    /** Its thread starts at the first use. */
    private static final class Dropped {
        static final Cleaner CLEANER = Cleaner.create();
    }

    OfferedGrant(GrantState grant, Object face) {
        this.grant = grant;
        this.face = face;
    }

    boolean isClosed() {
        return grant.isClosed();
    }

    /**
     * Takes a value on which the application has given up. If that is the grant, only the garbage collector can tell
     * for certain that nobody will close it. Other grants are not watched, since a program may keep a lock for good.
     */
    void releaseIfDropped(Object value) {
        if (value == face && !isClosed() && !isWatched.getAndSet(true)) watch(face, grant);
    }

    private static void watch(Object face, GrantState grant) {
        Dropped.CLEANER.register(face, () -> {
            if (grant.isClosed()) return;
            grant.discard();
            String text = "released %s, whose Grant was dropped after a cancellation, a timeout or an error; close it "
                    + "on each path, in Reactor also with doOnDiscard(Grant.class, Grant::closeAsync)";
            System.getLogger("holdfast").log(Level.WARNING, text.formatted(String.join(", ", grant.names)));
        });
    }
}
