// SPDX-License-Identifier: MIT
import static java.nio.charset.StandardCharsets.UTF_8;

import holdfast.HoldfastException;
import holdfast.Store;
import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStreamReader;
import java.io.PrintStream;
import java.util.List;

/** The judge's Java worker: {@code worker LIBRARY DATABASE_URL STORE_URL [CHARSET]}. ../../README.md describes it. */
final class Worker {
    private static final BufferedReader INPUT = new BufferedReader(new InputStreamReader(System.in, UTF_8));
    private static final PrintStream OUTPUT = new PrintStream(System.out, true, UTF_8);

    private final Library library;
    private final Store store;
    private final Server server;

    private Worker(Library library, Store store, Server server) {
        this.library = library;
        this.store = store;
        this.server = server;
    }

    public static void main(String[] arguments) throws Exception {
        System.setOut(System.err); // libraries must not write into the protocol
        Server server = Server.of(arguments[1], arguments.length > 3 ? arguments[3] : null);
        Worker worker = new Worker(Library.open(arguments[0], server), Store.open(arguments[2]), server);
        print("ready");
        for (String line = readLine(); line != null; line = readLine()) {
            print(worker.outcome(List.of(line.split("\t"))).replaceAll("\\R", " "));
        }
        Runtime.getRuntime().halt(0);
    }

    static void print(String line) {
        OUTPUT.println(line);
    }

    static String readLine() throws IOException {
        return INPUT.readLine();
    }

    private String outcome(List<String> words) {
        Call call = new Call(words.subList(1, words.size()), library.pool(), server);
        try {
            return "ok " + library.inRequest(() -> execute(words.get(0), call));
        } catch (HoldfastException e) {
            return e.code() + " " + e.getMessage() + suppressedBy(e);
        } catch (Exception e) {
            return e == call.failure ? "failed" : "other " + withCauses(e);
        }
    }

    private static String suppressedBy(Throwable error) {
        return error.getSuppressed().length == 0 ? "" : " " + List.of(error.getSuppressed());
    }

    private static String withCauses(Throwable error) {
        return error + suppressedBy(error) + (error.getCause() == null ? "" : "; " + withCauses(error.getCause()));
    }

    private String execute(String command, Call call) throws Exception {
        NewForm newForm = new NewForm(library, library.transactions(store, call.get("late")));
        return switch (command) {
            case "transact" -> newForm.transact(call);
            case "joined" -> library.joined(store, call);
            case "unguarded" -> library.unguarded(call);
            case "install" -> newForm.install();
            case "prune" -> newForm.prune();
            default -> throw new IllegalArgumentException("unknown command: " + command);
        };
    }
}
