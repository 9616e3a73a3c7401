// SPDX-License-Identifier: MIT
package holdfast.internal.guards;

import static java.nio.charset.StandardCharsets.UTF_8;

import holdfast.HoldfastException;
import holdfast.internal.jdbc.Database;
import holdfast.internal.jdbc.ErrorTable;
import holdfast.internal.jdbc.Framework;
import holdfast.internal.jdbc.Shards;
import holdfast.internal.jdbc.SqlErrors;
import java.io.IOException;
import java.io.InputStream;
import java.sql.Connection;
import java.sql.SQLException;
import java.time.Duration;
import java.util.List;
import java.util.function.Consumer;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import javax.sql.DataSource;

/** Installs, checks and prunes the guards of a database. */
public final class Schema {
    private static final Pattern CREATED_NAME = Pattern.compile("IF NOT EXISTS (holdfast_\\w+)");
    private static final Pattern INCLUDE = Pattern.compile("(?m)^\\\\ir (.+)\\R");

    private Schema() {}

    public static void install(DataSource dataSource) {
        inAutoCommit(dataSource, database -> {
            Database direct = withoutFilters(database);
            if (database.isMysql) checkVersion(direct);
            String existing = database.isMysql ? direct.send(read("mysql/existing.sql")) : "";
            String schema = readSchema(database.isMysql ? "mysql/" : "postgresql/");
            try {
                for (String statement : split(schema)) sendIfNeeded(direct, statement, existing);
            } catch (HoldfastException e) {
                throw explain(e, database);
            }
            Sweep.notePool(dataSource, database);
        });
    }

    /** Adds the remedy if the account lacks a right, or the server is read-only. */
    private static HoldfastException explain(HoldfastException error, Database database) {
        if (ErrorTable.MAY_NOT_INSTALL.stream().noneMatch(code -> SqlErrors.isRefusal(error, code))) return error;
        String text = "cannot install the guards' schema: " + SqlErrors.firstLine(error.getCause())
                + SqlErrors.adviceToInstall(database.isMysql);
        return HoldfastException.of("HF_ETRANSACTION", text, error.getCause());
    }

    public static void setTakeOver(DataSource dataSource, Duration silence) {
        if (silence.getNano() != 0) {
            throw HoldfastException.of("HF_EINVALID", "the silence of take-over must be whole seconds, not " + silence);
        }
        String call = "holdfast_take_over(" + silence.toSeconds() + ")";
        inAutoCommit(dataSource, database -> database.send((database.isMysql ? "CALL " : "SELECT ") + call));
    }

    /** A database that cannot be asked now passes, so that a program may start before it. */
    public static void require(DataSource dataSource) {
        try (Connection connection = dataSource.getConnection()) {
            Database database = Database.single(connection);
            if (!isMissing(database)) return;
            String text = "the database " + database.catalog() + " lacks the current schema of Holdfast, or this "
                    + "account may not use it" + SqlErrors.adviceToInstall(database.isMysql);
            throw HoldfastException.of("HF_ETRANSACTION", text + Framework.CURRENT.adviceWithoutGuards());
        } catch (HoldfastException e) {
            if (e.code().equals("HF_ETRANSACTION")) throw e;
        } catch (SQLException | RuntimeException e) {
            // Each call reports that for itself.
        }
    }

    /** Any schema of PostgreSQL counts, because the application may choose its search path for each tenant. */
    private static boolean isMissing(Database database) {
        if (Shards.wraps(database.connection) || (database.isMysql && database.catalog() == null)) return false;
        String routines = database.isMysql
                ? "information_schema.routines WHERE routine_schema = DATABASE() AND routine_name"
                : "pg_catalog.pg_proc WHERE proname";
        String query = "SELECT COUNT(*) FROM " + routines + " = 'holdfast_begin_work'";
        return "0".equals(withoutFilters(database).sendPromptly(query));
    }

    public static void prune(DataSource dataSource) {
        inAutoCommit(dataSource, database -> database.send("CALL holdfast_prune()"));
    }

    /** Druid cannot parse the definitions of routines, so its wall filter would refuse them. */
    private static Database withoutFilters(Database database) {
        if (!database.isBehindDruid()) return database;
        return new Database(
                Database.call(() -> database.connection.getMetaData().getConnection()));
    }

    private static void checkVersion(Database database) {
        String answer = database.send(read("mysql/too_old.sql"));
        if (answer.contains("MySQL")) throw HoldfastException.of("HF_EUNSUPPORTED", answer);
    }

    /** MySQL would wait for open transactions before it sees that a procedure exists. */
    private static void sendIfNeeded(Database database, String statement, String existing) {
        Matcher created = CREATED_NAME.matcher(statement);
        String name = created.find() ? created.group(1) : null;
        if (name != null && existing.contains("(" + name + ")")) {
            replace(database, name, statement.substring(created.start(1)));
        } else if (name == null || !existing.contains("<" + name + ">")) {
            database.send(statement);
        }
    }

    /** The last step restores the session, so it also follows a failure. */
    private static void replace(Database database, String name, String definition) {
        List<String> steps = split(read("mysql/replace.sql").replace("NAME", name)).stream()
                .map(step -> step.replace("DEFINITION", definition))
                .toList();
        try {
            steps.forEach(database::send);
        } catch (HoldfastException e) {
            try {
                database.send(steps.getLast());
            } catch (HoldfastException ofRestoring) {
                e.addSuppressed(ofRestoring);
            }
            throw e;
        }
    }

    private static List<String> split(String statements) {
        return List.of(statements.split("\\R----\\R"));
    }

    private static String readSchema(String folder) {
        return INCLUDE.matcher(read(folder + "schema.sql"))
                .replaceAll(line -> Matcher.quoteReplacement(read(folder + line.group(1))));
    }

    private static String read(String name) {
        String path = "/holdfast/guards/" + name;
        try (InputStream file = Schema.class.getResourceAsStream(path)) {
            if (file == null) throw new IOException("it is missing");
            return new String(file.readAllBytes(), UTF_8);
        } catch (IOException e) {
            throw HoldfastException.of("HF_EUNSUPPORTED", "cannot read " + path + " in the jar: " + e, e);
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
