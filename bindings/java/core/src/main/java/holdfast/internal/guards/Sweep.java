// SPDX-License-Identifier: MIT
package holdfast.internal.guards;

import holdfast.internal.base.Daemons;
import holdfast.internal.jdbc.Database;
import holdfast.internal.jdbc.Framework;
import java.lang.ref.WeakReference;
import java.sql.Connection;
import java.sql.SQLException;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ThreadLocalRandom;
import javax.sql.DataSource;

/** Prunes a few expired rows of MySQL after one call in 64. PostgreSQL does that by itself. No failure matters. */
final class Sweep {
    private static final int CALLS = 64;
    /** The pools through which this program has installed the schema, by the addresses of their databases. */
    private static final Map<String, WeakReference<DataSource>> KNOWN = new ConcurrentHashMap<>();

    private Sweep() {}

    /** It uses the transaction's connection after its end, unless Hibernate has returned that to its pool by then. */
    static void sometimesAfter(LockedRows rows) {
        if (isDue(rows.database)) quietly(() -> schedule(rows));
    }

    private static void schedule(LockedRows rows) {
        DataSource pool = Framework.CURRENT.poolOf(rows.dataSource);
        String catalog = rows.database.catalog();
        rows.atEnd(() -> quietly(() -> {
            if (!rows.database.connection.isClosed()) send(rows.database, catalog);
            else borrowAndSend(pool, catalog);
        }));
    }

    /** For a transaction whose end Holdfast cannot see. Without a source, it takes the one of the installation. */
    static void sometimesThrough(DataSource source, Database database) {
        if (isDue(database)) quietly(() -> borrowAndSend(poolFor(source, database), database.catalog()));
    }

    static void notePool(DataSource source, Database database) {
        if (database.isMysql) KNOWN.put(database.address(), new WeakReference<>(Framework.CURRENT.poolOf(source)));
    }

    private static DataSource poolFor(DataSource given, Database database) {
        if (given != null) return Framework.CURRENT.poolOf(given);
        return KNOWN.getOrDefault(database.address(), new WeakReference<>(null)).get();
    }

    private static boolean isDue(Database database) {
        return database.isMysql && ThreadLocalRandom.current().nextInt(CALLS) == 0;
    }

    private static void borrowAndSend(DataSource pool, String catalog) {
        Database.Action sweep = () -> {
            try (Connection connection = pool.getConnection()) {
                send(new Database(connection), catalog);
            }
        };
        if (pool != null) Daemons.start("holdfast-sweep", () -> quietly(sweep));
    }

    private static void send(Database database, String catalog) {
        database.inCatalog(catalog, () -> database.sendPromptly("CALL holdfast_sweep()"));
    }

    private static void quietly(Database.Action action) {
        try {
            action.run();
        } catch (SQLException | RuntimeException e) {
            // A later call prunes these rows.
        }
    }
}
