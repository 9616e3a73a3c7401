// SPDX-License-Identifier: MIT
//
// The floor of a client: it passes each call to the agent, and follows none of the protocol's safety rules.

import java.io.BufferedReader;
import java.io.IOException;
import java.io.OutputStream;
import java.io.UncheckedIOException;
import java.nio.charset.StandardCharsets;
import java.util.Map;
import java.util.Queue;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.atomic.AtomicLong;
import java.util.concurrent.locks.LockSupport;

public class FloorAgent implements Agent.Library {
    private static final String ID = "{\"id\":";

    private final AtomicLong lastId = new AtomicLong();
    private final Map<Long, CompletableFuture<Boolean>> calls = new ConcurrentHashMap<>();
    private final Queue<String> unsent = new ConcurrentLinkedQueue<>();
    private OutputStream requests;
    private Thread writer;

    @Override
    public String open(String url) throws IOException {
        Process process = new ProcessBuilder(System.getenv("HOLDFAST_AGENT"), "serve").start();
        requests = process.getOutputStream();
        writer = new Thread(this::write);
        writer.start();
        new Thread(() -> read(process.inputReader())).start();
        call("\"op\":\"hello\",\"version\":1,\"pid\":" + ProcessHandle.current().pid() + ",\"url\":\"" + url + "\"");
        return "-";
    }

    private void write() {
        while (true) {
            LockSupport.park();
            Thread.yield();
            flush();
        }
    }

    private synchronized void flush() {
        try {
            for (String line; (line = unsent.poll()) != null; ) requests.write(line.getBytes(StandardCharsets.UTF_8));
            requests.flush();
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    private void read(BufferedReader replies) {
        replies.lines().forEach(line -> {
            int comma = line.indexOf(',');
            long id = Long.parseLong(line, ID.length(), comma, 10);
            calls.remove(id).complete(line.startsWith(",\"status\":\"HF_OK\"", comma));
        });
    }

    private long call(String members) {
        CompletableFuture<Boolean> reply = new CompletableFuture<>();
        long id = lastId.incrementAndGet();
        calls.put(id, reply);
        unsent.add(ID + id + "," + members + "}\n");
        if (calls.size() == 1) flush();
        else LockSupport.unpark(writer);
        if (!reply.join()) throw new IllegalStateException("the agent has refused " + members);
        return id;
    }

    @Override
    public Agent.Owner owner(String name) {
        return new Agent.Owner() {
            private long grant;

            @Override
            public void acquire() {
                grant = call("\"op\":\"mutex\",\"names\":[\"" + name + "\"]");
            }

            @Override
            public void release() {
                call("\"op\":\"release\",\"of\":" + grant);
            }
        };
    }

    public static void main(String[] args) throws Exception {
        Agent.run(new FloorAgent());
    }
}
