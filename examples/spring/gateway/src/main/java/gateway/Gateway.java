// SPDX-License-Identifier: MIT
package gateway;

import com.sun.net.httpserver.HttpExchange;
import com.sun.net.httpserver.HttpServer;
import java.io.IOException;
import java.net.InetSocketAddress;
import java.nio.charset.StandardCharsets;
import java.util.HashMap;
import java.util.Map;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/**
 * A payment gateway, which knows nothing of locks. It charges once for each Idempotency-Key, even for an order that it
 * has charged before. GET /ledger has a line for each charge, with the order and its cents. All of it is in memory.
 */
public final class Gateway implements AutoCloseable {
    private static final Pattern CHARGE = Pattern.compile("POST /charges\\?order=(\\d{1,18})&cents=(\\d{1,18})");
    private static final long LIMIT_CENTS = 10_000;

    private record Charge(long order, long cents) {}

    private record Reply(int status, String text) {}

    private final Map<String, Charge> requests = new HashMap<>();
    private final StringBuilder ledger = new StringBuilder();
    private final ExecutorService threads = Executors.newCachedThreadPool();
    private final HttpServer server;

    public Gateway(int port) throws IOException {
        server = HttpServer.create(new InetSocketAddress("127.0.0.1", port), 0);
        server.createContext("/", this::serve);
        server.setExecutor(threads);
        server.start();
    }

    /** Runs the gateway in a process of its own. The argument is its port. */
    public static void main(String[] args) throws IOException {
        Gateway gateway = new Gateway(Integer.parseInt(args[0]));
        System.out.println("Gateway started on port " + gateway.server.getAddress().getPort() + " (http)");
    }

    private void serve(HttpExchange exchange) throws IOException {
        try (exchange) {
            String request = exchange.getRequestMethod() + " " + exchange.getRequestURI();
            Reply reply = answer(request, exchange.getRequestHeaders().getFirst("Idempotency-Key"));
            byte[] body = reply.text().getBytes(StandardCharsets.UTF_8);
            exchange.sendResponseHeaders(reply.status(), body.length);
            exchange.getResponseBody().write(body);
        }
    }

    private synchronized Reply answer(String request, String key) {
        if (request.equals("GET /ledger")) return new Reply(200, ledger.toString());
        Matcher fields = CHARGE.matcher(request);
        if (!fields.matches() || key == null) {
            return new Reply(400, "send POST /charges?order=N&cents=N with an Idempotency-Key");
        }
        return charge(key, new Charge(Long.parseLong(fields.group(1)), Long.parseLong(fields.group(2))));
    }

    private Reply charge(String key, Charge charge) {
        Charge first = requests.putIfAbsent(key, charge);
        if (first != null && !first.equals(charge)) return new Reply(422, "this key was used for another charge");
        if (charge.cents() > LIMIT_CENTS) return new Reply(402, "declined");
        if (first == null) ledger.append(charge.order() + " " + charge.cents() + "\n");
        return new Reply(200, "charged");
    }

    @Override
    public void close() {
        server.stop(0);
        threads.shutdown();
    }
}
