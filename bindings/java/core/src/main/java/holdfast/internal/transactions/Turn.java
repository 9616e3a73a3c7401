// SPDX-License-Identifier: MIT
package holdfast.internal.transactions;

import holdfast.internal.guards.LockIn;
import holdfast.internal.guards.LockedRows;
import holdfast.internal.jdbc.Framework;
import holdfast.internal.values.Cancellation;
import java.util.ArrayDeque;
import java.util.Deque;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeUnit;
import javax.sql.DataSource;

/**
 * A call's turn to begin a transaction for its transaction locks. Calls wait for it inside the process and without a
 * connection, so that a hot name cannot fill the pool. Only the database decides who holds a lock.
 */
final class Turn implements AutoCloseable {
    /** One call holds the lock. The other waits in the database, where it follows at once, and can take over. */
    private static final int CALLS_PER_NAME = 2;

    private static final Map<Name, Line> LINES = new ConcurrentHashMap<>();

    private final Deque<Runnable> exits = new ArrayDeque<>();

    private record Name(DataSource pool, String digest) {}

    /** Its users are the calls that have a turn or wait for one. */
    private record Line(Semaphore turns, int users) {
        Line plus(int count) {
            return users + count == 0 ? null : new Line(turns, users + count);
        }
    }

    /** A thread that has a connection already does not wait, since the calls before it may need that connection. */
    void await(DataSource source, LockIn lock) {
        if (LockedRows.existOnThread() || Framework.CURRENT.occupiesConnection()) return;
        DataSource pool = Framework.CURRENT.targetOf(source);
        try {
            for (String digest : lock.digests) {
                if (!enter(new Name(pool, digest), lock.left())) throw lock.busy("", null);
            }
        } catch (InterruptedException e) {
            throw Cancellation.of("the wait for " + lock, e);
        }
    }

    private boolean enter(Name name, long wait) throws InterruptedException {
        Line first = new Line(new Semaphore(CALLS_PER_NAME, true), 1);
        Semaphore turns = LINES.merge(name, first, (line, unused) -> line.plus(1)).turns;
        exits.push(() -> LINES.compute(name, (key, line) -> line.plus(-1)));
        if (!turns.tryAcquire(wait, TimeUnit.MILLISECONDS)) return false;
        exits.push(turns::release);
        return true;
    }

    /** It may be repeated. */
    @Override
    public void close() {
        while (!exits.isEmpty()) exits.pop().run();
    }
}
