// SPDX-License-Identifier: MIT
import io.debezium.engine.DebeziumEngine;
import io.debezium.engine.format.Json;
import java.io.IOException;
import java.io.StringReader;
import java.util.Properties;

/** Runs Debezium with the settings in the arguments. It prints a line for each change, and why it has stopped. */
class Changes {
    public static void main(String[] arguments) throws IOException {
        Properties settings = new Properties();
        settings.load(new StringReader(String.join("\n", arguments)));
        DebeziumEngine.create(Json.class)
                .using(settings)
                .notifying(event -> System.out.println("change of " + event.destination()))
                .using((isOk, message, error) -> {
                    if (error != null) error.printStackTrace(System.out);
                    Runtime.getRuntime().halt(1);
                })
                .build()
                .run();
    }
}
