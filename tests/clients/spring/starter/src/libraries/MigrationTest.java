// SPDX-License-Identifier: MIT
package bank;

import static bank.Support.applicationOn;
import static bank.Support.newDatabase;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import holdfast.SpringTransactions;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import javax.sql.DataSource;
import org.flywaydb.core.api.configuration.FluentConfiguration;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import org.springframework.boot.autoconfigure.AutoConfigurations;
import org.springframework.boot.autoconfigure.flyway.FlywayAutoConfiguration;
import org.springframework.boot.autoconfigure.flyway.FlywayConfigurationCustomizer;
import org.springframework.boot.autoconfigure.liquibase.LiquibaseAutoConfiguration;
import org.springframework.boot.test.context.runner.ApplicationContextRunner;
import org.springframework.jdbc.datasource.DriverManagerDataSource;

/** Flyway and Liquibase run before the starter's installation, and can apply the schema as the manual says. */
class MigrationTest {
    /** It fails if the guards' table is there already. */
    private static final String FIRST = "CREATE TABLE holdfast_done (id INT);\nDROP TABLE holdfast_done;\n";

    private final DriverManagerDataSource database = newDatabase();
    private final String dialect = database.getUrl().startsWith("jdbc:postgresql:") ? "postgresql" : "mysql";

    @TempDir
    private Path folder;

    record EarlyService(SpringTransactions transactions) {}

    record PartOfFlyway(SpringTransactions transactions) implements FlywayConfigurationCustomizer {
        @Override
        public void customize(FluentConfiguration configuration) {
            configuration.baselineOnMigrate(true);
        }
    }

    private ApplicationContextRunner with(Class<?> tool) {
        return applicationOn(database)
                .withBean(DataSource.class, () -> database)
                .withConfiguration(AutoConfigurations.of(tool))
                .withPropertyValues(
                        "spring.flyway.locations=filesystem:" + folder,
                        "spring.liquibase.change-log=file:" + folder.resolve("holdfast.sql"));
    }

    private static void assertGuarded(ApplicationContextRunner application) {
        application.run(context -> {
            context.getBean(Teller.class).once("order", () -> "first");
            assertEquals("first", context.getBean(Teller.class).once("order", () -> "second"));
        });
    }

    @ParameterizedTest
    @ValueSource(classes = {FlywayAutoConfiguration.class, LiquibaseAutoConfiguration.class})
    void theToolRunsFirst(Class<?> tool) throws IOException {
        Files.writeString(folder.resolve("V1__first.sql"), FIRST);
        Files.writeString(folder.resolve("holdfast.sql"), "--liquibase formatted sql\n--changeset bank:1\n" + FIRST);
        assertGuarded(with(tool).withPropertyValues("holdfast.guards.install=true").withBean(EarlyService.class));
    }

    @Test
    void theToolMayItselfNeedTheTransactions() {
        assertGuarded(with(FlywayAutoConfiguration.class)
                .withPropertyValues("holdfast.guards.install=true")
                .withBean(PartOfFlyway.class));
    }

    @ParameterizedTest
    @ValueSource(classes = {FlywayAutoConfiguration.class, LiquibaseAutoConfiguration.class})
    void theToolAppliesThePrintedSchema(Class<?> tool) throws Exception {
        String manual =
                Files.readString(Path.of(System.getProperty("source"), "docs/reference/spring.md"));
        Matcher block = Pattern.compile("```sh\n(holdfast schema --guards " + dialect + "[^`]*)").matcher(manual);
        assertTrue(block.find());
        String script = "holdfast() { \"$HOLDFAST_AGENT\" \"$@\"; }\n" + block.group(1);
        assertEquals(0, new ProcessBuilder("sh", "-ec", script).directory(folder.toFile()).start().waitFor());
        assertGuarded(with(tool));
    }
}
