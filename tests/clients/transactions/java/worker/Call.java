// SPDX-License-Identifier: MIT
import static java.nio.charset.StandardCharsets.UTF_8;

import holdfast.Option;
import java.sql.Connection;
import java.sql.DriverManager;
import java.sql.SQLException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.Iterator;
import java.util.List;
import java.util.Map;
import javax.sql.DataSource;

/** The words of one command, and the work that they describe. */
final class Call {
    private record Word(String name, String value) {}

    /** The application's own error, for the step "fail". */
    final RuntimeException failure = new IllegalStateException("the work has failed");
    private final List<Word> words = new ArrayList<>();
    private final DataSource pool;
    private final Server server;

    Call(List<String> texts, DataSource pool, Server server) {
        this.pool = pool;
        this.server = server;
        for (String text : texts) {
            String[] parts = text.split("=", 2);
            words.add(new Word(parts[0], parts.length > 1 ? parts[1] : ""));
        }
    }

    List<String> all(String name) {
        return words.stream().filter(word -> word.name().equals(name)).map(Word::value).toList();
    }

    /** Returns the value of this word, or null if the call lacks it. */
    String get(String name) {
        return all(name).stream().findFirst().orElse(null);
    }

    /** Returns those of these options that the call has. */
    List<Option> options(String... names) {
        List<Option> options = new ArrayList<>();
        for (String name : names) {
            all(name).forEach(value -> options.add(option(name, value)));
        }
        return options;
    }

    Option[] lockOptions() {
        return options("wait", "lease").toArray(Option[]::new);
    }

    Option[] markOptions() {
        return options("wait", "request", "keep").toArray(Option[]::new);
    }

    private static Option option(String name, String value) {
        return switch (name) {
            case "request" -> Option.request(value.getBytes(UTF_8));
            case "wait" -> Option.waitAtMost(Duration.ofMillis(Long.parseLong(value)));
            case "keep" -> Option.keep(Duration.ofMillis(Long.parseLong(value)));
            case "lease" -> Option.lease(Duration.ofMillis(Long.parseLong(value)));
            case "every" -> Option.every(value);
            default -> throw new IllegalArgumentException("unknown option: " + name);
        };
    }

    void peek(Accounts accounts) throws SQLException {
        for (String id : all("peek")) accounts.read(id);
    }

    /** Runs the steps, and returns the result. */
    String work(Accounts accounts, Runnable nested) throws Exception {
        Worker.print("began");
        return takeSteps(words.iterator(), accounts, nested);
    }

    private String takeSteps(Iterator<Word> steps, Accounts accounts, Runnable nested) throws Exception {
        Map<String, Integer> balances = new HashMap<>();
        while (steps.hasNext()) {
            Word word = steps.next();
            switch (word.name()) {
                case "lock" -> LockStep.run(this, pool, accounts, List.of(word.value().split(",")),
                        () -> takeSteps(steps, accounts, nested));
                case "read" -> balances.put(word.value(), accounts.read(word.value()));
                case "write" -> accounts.write(word.value(), balances.get(word.value()) + 1);
                case "sql" -> accounts.send(word.value());
                case "try" -> sendAndIgnoreError(accounts, word.value());
                case "outside" -> sendAndClose(pool.getConnection(), word.value());
                case "second" -> sendAndClose(DriverManager.getConnection(server.secondUrl()), word.value());
                case "pause" -> pause();
                case "nested" -> nested.run();
                case "fail" -> throw failure;
                default -> { } // an argument of the call
            }
        }
        return get("result") == null ? "" : get("result");
    }

    /** Like {@link #work(Accounts, Runnable)}, for the released forms, which have no step "nested". */
    String work(Accounts accounts) throws Exception {
        return work(accounts, () -> {
            throw new IllegalArgumentException("the step nested needs the command transact");
        });
    }

    private static void sendAndClose(Connection connection, String sql) throws SQLException {
        try (connection) {
            new PlainJdbc.Table(connection).send(sql);
        }
    }

    static void sendAndIgnoreError(Accounts accounts, String sql) {
        try {
            accounts.send(sql);
        } catch (SQLException | RuntimeException e) {
            // This is the mistake.
        }
    }

    private static void pause() throws Exception {
        Worker.print("paused");
        Worker.readLine();
    }
}
