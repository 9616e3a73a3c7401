// SPDX-License-Identifier: MIT
package holdfast;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.IOException;
import java.io.InputStream;
import java.sql.Connection;
import java.util.List;
import java.util.function.Consumer;
import javax.sql.DataSource;

/** Installs and prunes the guards of a database. */
final class Schema {
    private Schema() {}

    static void install(DataSource dataSource) {
        inAutoCommit(dataSource, database -> {
            Database direct = withoutFilters(database);
            statements(database.isMysql ? "mysql" : "postgresql").forEach(direct::send);
        });
        Routine.forgetMissing();
    }

    static void prune(DataSource dataSource) {
        inAutoCommit(dataSource, database -> database.send("CALL holdfast_prune()"));
    }

    /** Druid cannot parse the definitions of routines, so its wall filter would refuse them. */
    private static Database withoutFilters(Database database) {
        if (!database.isBehindDruid()) return database;
        return new Database(
                Database.call(() -> database.connection.getMetaData().getConnection()));
    }

    private static List<String> statements(String dialect) {
        String path = "guards/" + dialect + "/schema.sql";
        try (InputStream file = Schema.class.getResourceAsStream(path)) {
            if (file == null) throw new IOException("it is missing");
            return List.of(new String(file.readAllBytes(), UTF_8).split("\\R----\\R"));
        } catch (IOException e) {
            throw HoldfastException.of("HF_EUNSUPPORTED", "cannot read holdfast/" + path + " in the jar: " + e, e);
        }
    }

    private static void inAutoCommit(DataSource dataSource, Consumer<Database> action) {
        Database.perform(() -> {
            try (Connection connection = dataSource.getConnection()) {
                Database database = Database.single(connection);
                boolean wasAutoCommit = connection.getAutoCommit();
                connection.setAutoCommit(true);
                try {
                    action.accept(database);
                } finally {
                    if (!connection.isClosed()) connection.setAutoCommit(wasAutoCommit);
                }
            }
        });
    }
}
