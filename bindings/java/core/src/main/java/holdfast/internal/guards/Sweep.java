// SPDX-License-Identifier: MIT
package holdfast.internal.guards;

import holdfast.internal.base.Daemons;
import holdfast.internal.jdbc.Database;
import holdfast.internal.jdbc.Framework;
import java.lang.ref.WeakReference;
import java.sql.Connection;
import java.sql.SQLException;
import java.time.Duration;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ThreadLocalRandom;
import java.util.concurrent.atomic.AtomicBoolean;
import javax.sql.DataSource;

/** Prunes expired rows of MySQL, for the rows that calls add. PostgreSQL does that by itself. No failure matters. */
final class Sweep {
    private static final int ROWS = 64;
    private static final int BYTES_PER_ROW = 4096;
    /** The pool may be full. */
    private static final Duration FIRST_PATIENCE = Duration.ofMillis(50);
    /** The pools through which this program has installed the schema, by the addresses of their databases. */
    private static final Map<String, WeakReference<DataSource>> KNOWN = new ConcurrentHashMap<>();
    /** The rows of each sweep that waits for a connection. */
    private static final Map<Place, Long> QUEUED = new ConcurrentHashMap<>();

    private static final AtomicBoolean HAS_BORROWED = new AtomicBoolean();

    private record Place(DataSource pool, String catalog) {}

    private Sweep() {}

    /** Returns the further rows that a result counts as. It may be null. */
    static int rowsOf(byte[] stored) {
        return stored == null ? 0 : stored.length / BYTES_PER_ROW;
    }

    /**
     * The calls of a transaction share one sweep. It uses the transaction's connection after its end, unless Hibernate
     * has returned that to its pool by then.
     */
    static void sometimesAfter(LockedRows rows, int added) {
        long owed = draw(rows.database, added);
        if (owed > 0 && rows.owedRows == 0) quietly(() -> schedule(rows));
        rows.owedRows += owed;
    }

    private static void schedule(LockedRows rows) {
        DataSource pool = Framework.CURRENT.poolOf(rows.dataSource);
        String catalog = rows.database.catalog();
        rows.atEnd(() -> quietly(() -> {
            if (!rows.database.connection.isClosed()) send(rows.database, catalog, rows.owedRows);
            else queue(new Place(pool, catalog), rows.owedRows);
        }));
    }

    /** For a transaction whose end Holdfast cannot see. Without a source, it takes the one of the installation. */
    static void sometimesThrough(DataSource source, Database database, int added) {
        long owed = draw(database, added);
        if (owed > 0) quietly(() -> queue(new Place(poolFor(source, database), database.catalog()), owed));
    }

    static void notePool(DataSource source, Database database) {
        if (database.isMysql) KNOWN.put(database.address(), new WeakReference<>(Framework.CURRENT.poolOf(source)));
    }

    private static DataSource poolFor(DataSource given, Database database) {
        if (given != null) return Framework.CURRENT.poolOf(given);
        return KNOWN.getOrDefault(database.address(), new WeakReference<>(null)).get();
    }

    /** Returns the rows that a call must sweep for. Most small calls get 0, and the others make up for them. */
    private static long draw(Database database, int added) {
        return database.isMysql && ThreadLocalRandom.current().nextInt(ROWS) < added ? Math.max(added, ROWS) : 0;
    }

    /** The caller waits for the first sweep, because a program that exits after one call would never prune. */
    private static void queue(Place place, long owed) {
        if (place.pool == null || QUEUED.merge(place, owed, Long::sum) > owed) return;
        Thread thread = Daemons.start("holdfast-sweep", () -> quietly(() -> borrowAndSend(place)));
        try {
            if (!HAS_BORROWED.getAndSet(true)) thread.join(FIRST_PATIENCE);
        } catch (InterruptedException _) {
            Thread.currentThread().interrupt();
        }
    }

    private static void borrowAndSend(Place place) throws SQLException {
        Connection connection;
        long owed;
        try {
            connection = place.pool.getConnection();
        } finally {
            owed = QUEUED.remove(place);
        }
        try (connection) {
            send(new Database(connection), place.catalog, owed);
        }
    }

    private static void send(Database database, String catalog, long owed) {
        database.inCatalog(catalog, () -> database.sendPromptly("CALL holdfast_sweep_for(" + owed + ")"));
    }

    private static void quietly(Database.Action action) {
        try {
            action.run();
        } catch (SQLException | RuntimeException e) {
            // A later call prunes these rows.
        }
    }
}
