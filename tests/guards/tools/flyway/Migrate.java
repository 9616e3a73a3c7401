// SPDX-License-Identifier: MIT
import org.flywaydb.core.Flyway;

/** Applies the migrations of the current folder to the database at a JDBC URL. */
class Migrate {
    public static void main(String[] args) {
        Flyway.configure()
                .dataSource(args[0], "app", "")
                .locations("filesystem:.")
                .load()
                .migrate();
    }
}
