// SPDX-License-Identifier: MIT
package holdfast.internal.jdbc;

import java.sql.Connection;

/** What one lock does to the objects that an ORM has loaded before it. The defaults are for a program without one. */
public interface Reload {
    Reload NONE = new Reload() {};

    /** Tells whether there are objects to reload through this connection. */
    default boolean uses(Connection connection) {
        return false;
    }

    /** An ORM may insert while it looks for unsaved changes. That must not happen first in {@link #runAhead}. */
    default void findChanges(Connection connection) {}

    /** Reloads those objects before the lock, and writes nothing. Returns false if a later reload must follow. */
    default boolean runAhead(Connection connection) {
        return false;
    }

    /** Notes that the lock has had no holder since {@link #runAhead}. */
    default void confirm() {}

    /** Reloads what is left, and throws any conflict, including one that {@link #runAhead} has found. */
    default void afterLock() {}
}
