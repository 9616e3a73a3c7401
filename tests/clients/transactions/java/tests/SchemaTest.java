// SPDX-License-Identifier: MIT
import static java.nio.charset.StandardCharsets.UTF_8;
import static org.junit.jupiter.api.Assertions.assertNull;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static org.junit.jupiter.api.Assertions.fail;
import static org.junit.jupiter.api.Assumptions.assumeFalse;

import com.zaxxer.hikari.HikariDataSource;
import holdfast.Codec;
import holdfast.Grant;
import holdfast.Jdbc;
import holdfast.JdbcTransactions;
import holdfast.SpringGuards;
import holdfast.internal.bridge.Bridge;
import java.io.InputStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.sql.Connection;
import java.util.List;
import java.util.zip.GZIPInputStream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.function.Executable;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.springframework.jdbc.core.JdbcTemplate;
import org.springframework.jdbc.datasource.DriverManagerDataSource;

/** A schema that lacks a routine, and an account that lacks a right. Each test has a database of its own. */
class SchemaTest extends Bank {
    private static final String COMMAND =
            "'holdfast schema --guards " + (SERVER.isPostgresql() ? "postgresql'" : "mysql'");

    /** It names the database, and also an account. */
    private final String name = "schema_" + id.substring(0, 8);
    private final String url = SERVER.jdbcUrl().replaceFirst("/\\w*\\?", "/" + name + "?");
    private final HikariDataSource pool = Pools.hikari(new Server(url, SERVER.driver(), null));
    private final JdbcTemplate owner = new JdbcTemplate(pool);
    private final JdbcTransactions transactions = new JdbcTransactions(STORE, pool);

    @BeforeEach
    void install() {
        outside("CREATE DATABASE " + name);
        pool.setMaximumPoolSize(1);
        transactions.installGuards();
    }

    @AfterEach
    void close() {
        pool.close();
    }

    private void drop(String routine) {
        if (SERVER.isPostgresql()) {
            String overloads = "SELECT string_agg(oid::regprocedure::text, ', ') FROM pg_proc WHERE proname = ?";
            owner.execute("DROP FUNCTION " + owner.queryForObject(overloads, String.class, routine));
        } else {
            owner.execute("DROP PROCEDURE " + routine);
        }
    }

    private static void assertAsksForInstallation(Executable call) {
        String message = assertCode("HF_ETRANSACTION", call).getMessage();
        for (String words : List.of("owner", "installGuards()", COMMAND)) assertTrue(message.contains(words), message);
    }

    private void call(String form, Runnable work) throws Exception {
        Jdbc.Work<RuntimeException> text = () -> {
            work.run();
            return "";
        };
        switch (form) {
            case "run" -> transactions.run(id, transaction -> text.run());
            case "once" -> transactions.once(List.of(), id, Codec.TEXT, transaction -> text.run());
            case "lock first" -> transactions.run(List.of(), each -> text.run(), Bridge.lockFirst(List.of(id)));
            case "join" -> new SpringJdbc(pool).inTransaction(() -> {
                new SpringGuards(pool).join(STORE, id);
                return text.run();
            });
            default -> callInOpenTransaction(form, text);
        }
    }

    private void callInOpenTransaction(String form, Jdbc.Work<RuntimeException> work) throws Exception {
        try (Grant grant = STORE.lock(id); Connection connection = pool.getConnection()) {
            connection.setAutoCommit(false);
            switch (form) {
                case "onceIn" -> Jdbc.onceIn(connection, id, work);
                case "lockIn" -> Jdbc.lockIn(connection, List.of(id), work::run);
                default -> grant.guard(connection);
            }
        }
    }

    @ParameterizedTest
    @CsvSource({
        "run, holdfast_open, holdfast_begin",
        "once, holdfast_open, holdfast_begin",
        "lock first, holdfast_lock, holdfast_begin_work",
        "join, holdfast_join, holdfast_begin_work",
        "guard, holdfast_join, holdfast_join",
        "onceIn, holdfast_open, holdfast_open",
        "lockIn, holdfast_begin_work, holdfast_begin_work"
    })
    void aMissingRoutineFailsTheCallUntilItIsInstalled(String form, String ofPostgresql, String ofMysql)
            throws Exception {
        drop(SERVER.isPostgresql() ? ofPostgresql : ofMysql);
        assertAsksForInstallation(() -> call(form, () -> fail("the work has run")));
        assertFree();
        if (!SERVER.isPostgresql()) assertNull(owner.queryForObject("SELECT @holdfast_passed", String.class));
        transactions.installGuards();
        call(form, () -> {});
    }

    @Test
    void theInstallerReplacesTheRoutinesOfAnEarlierRelease() throws Exception {
        assumeFalse(SERVER.isPostgresql());
        owner.execute("DROP DATABASE " + name);
        owner.execute("CREATE DATABASE " + name);
        owner.execute("USE " + name);
        Path stored = Path.of("../../../compat/stored/schemas/guards-mysql-0.9.0.gz");
        try (InputStream file = new GZIPInputStream(Files.newInputStream(stored))) {
            String script = new String(file.readAllBytes(), UTF_8).replaceAll("(?m)^DELIMITER .*\\n", "");
            for (String statement : script.split("(?m)//$")) {
                if (!statement.isBlank()) owner.execute(statement);
            }
        }
        transactions.installGuards();
        for (String form : List.of("lockIn", "run", "join", "once")) call(form, () -> {});
    }

    /** Returns those of a new account that may create nothing. */
    private JdbcTransactions ofApplication(String rightsOnMysql) {
        owner.execute("CREATE USER " + name);
        if (SERVER.isPostgresql()) {
            owner.execute("REVOKE CREATE ON SCHEMA public FROM PUBLIC");
            owner.execute("GRANT SELECT, INSERT, UPDATE ON holdfast_guards, holdfast_done TO " + name);
        } else {
            owner.execute("GRANT " + rightsOnMysql + " ON " + name + ".* TO " + name);
        }
        return new JdbcTransactions(STORE, new DriverManagerDataSource(url.replaceFirst("user=\\w+", "user=" + name)));
    }

    @Test
    void anAccountThatMayCreateNothingInstallsOnlyOverTheCurrentSchema() {
        JdbcTransactions application = ofApplication("SELECT, EXECUTE");
        application.installGuards();
        drop("holdfast_lock");
        assertAsksForInstallation(application::installGuards);
    }

    @Test
    void aDeniedRoutineFailsTheCall() throws Exception {
        assumeFalse(SERVER.isPostgresql());
        JdbcTransactions application = ofApplication("SELECT");
        String message = assertCode("HF_ETRANSACTION", () -> application.run(id, transaction -> fail())).getMessage();
        assertTrue(message.contains("holdfast_begin") && message.contains("grant this account"), message);
        assertFree();
    }
}
