// SPDX-License-Identifier: MIT
package holdfast;

import java.sql.Connection;
import java.sql.SQLException;
import java.util.concurrent.ThreadLocalRandom;
import javax.sql.DataSource;

/** Prunes a few expired rows of MySQL after one call in 64. PostgreSQL does that by itself. No failure matters. */
final class Sweep {
    private static final int CALLS = 64;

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

    /** For a transaction whose end Holdfast cannot see. The source may be null. */
    static void sometimesThrough(DataSource source, Database database) {
        if (source == null || !isDue(database)) return;
        quietly(() -> borrowAndSend(Framework.CURRENT.poolOf(source), database.catalog()));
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
