// SPDX-License-Identifier: MIT
package holdfast;

import holdfast.internal.locks.Mode;
import holdfast.internal.locks.StoreClient;
import java.util.Map;
import java.util.concurrent.locks.ReadWriteLock;

/**
 * A name with many readers or one writer, each of which is a thread. Both locks are re-entrant.
 *
 * <p>The writer may also take the read lock. If it then unlocks the write lock first, it stays a reader, and no other
 * writer gets in between. A reader cannot become the writer: it must unlock first.
 */
public final class ThreadReadWriteLock implements ReadWriteLock {
    private final ThreadLock readLock;
    private final ThreadLock writeLock;

    ThreadReadWriteLock(StoreClient store, String name, Map<String, Object> options) {
        readLock = new ThreadLock(store, name, Mode.READ, options);
        writeLock = new ThreadLock(store, name, Mode.WRITE, options);
    }

    /** {@return the lock that many threads can hold together} */
    @Override
    public ThreadLock readLock() {
        return readLock;
    }

    /** {@return the lock that excludes all other threads} */
    @Override
    public ThreadLock writeLock() {
        return writeLock;
    }
}
