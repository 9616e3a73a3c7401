// SPDX-License-Identifier: MIT
package holdfast.internal.spring.sessions;

import java.util.List;
import java.util.function.BooleanSupplier;

/** The one way from Spring's classes to an ORM. Each method is about the sessions of the calling thread. */
public interface Orm {
    /** Returns the sessions that keep track of entities. */
    default List<EntitySession> sessions() {
        return List.of();
    }

    /** The starter calls it at least once when a transaction has begun. */
    default void afterBegin() {}

    /** Tells whether a session may have cached a value. */
    boolean mayHaveRead();

    /** Describes the writes that the database has not seen yet. If two such lists differ, so do the writes. */
    List<?> unsentWrites();

    /** Returns a test of whether an unsent write has been added since this call. In doubt it has. */
    default BooleanSupplier watchUnsentWrites() {
        return () -> !unsentWrites().isEmpty();
    }

    /** Keeps the caches of queries from answering with what they have read before the lock. It sends nothing. */
    void clearCaches();

    /** Refuses a work that may have read from a second-level cache. */
    void requireCacheBypass();

    /** Returns the bean, or a stand-in that reads past its second-level cache under a lock. */
    default Object withCacheBypass(Object bean) {
        return bean;
    }

    /** Sends the statements that wait in a batch. */
    default void flushStatements() {}

    /** Tells whether a lock's refresh may name this type. */
    default boolean mayMap(Class<?> type) {
        return false;
    }

    /** Tells whether the thread has a session of JPA that is none of {@link #sessions}. */
    default boolean hasOtherProvider() {
        return false;
    }
}
