// SPDX-License-Identifier: MIT
package cabinets;

import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.concurrent.Callable;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.Function;
import org.springframework.boot.SpringApplication;
import org.springframework.context.ApplicationContext;
import org.springframework.context.ConfigurableApplicationContext;

/**
 * Calls an example's Settlement from many threads, for compare.py. Each line of its input is "THREADS MILLISECONDS
 * FIRST END ACCOUNTS". It settles orders from FIRST on, each of which belongs to the account ORDER mod ACCOUNTS. Its
 * answer is "result SETTLED SECONDS P99_MS".
 */
final class Load {
    interface Settler {
        String settle(long account, long order) throws Exception;
    }

    private final Settler settlement;
    private final AtomicLong next;
    private final long end;
    private final long accounts;

    private Load(Settler settlement, long first, long end, long accounts) {
        this.settlement = settlement;
        next = new AtomicLong(first);
        this.end = end;
        this.accounts = accounts;
    }

    public static void main(String[] arguments) throws Exception {
        serve(arguments, context -> context.getBean(Settlement.class)::settle);
    }

    static void serve(String[] arguments, Function<ApplicationContext, Settler> settlerOf) throws Exception {
        BufferedReader input = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
        ExecutorService threads = Executors.newCachedThreadPool();
        try (ConfigurableApplicationContext context = SpringApplication.run(Cabinets.class, arguments)) {
            Settler settler = settlerOf.apply(context);
            for (String line = input.readLine(); line != null; line = input.readLine()) {
                List<Long> words = List.of(line.split(" ")).stream().map(Long::valueOf).toList();
                Load load = new Load(settler, words.get(2), words.get(3), words.get(4));
                System.out.println(load.run(threads, words.get(0).intValue(), words.get(1)));
            }
        } finally {
            threads.shutdown();
        }
    }

    private String run(ExecutorService threads, int count, long millis) throws Exception {
        long began = System.nanoTime();
        Callable<List<Long>> caller = () -> settleUntil(began + millis * 1_000_000);
        List<Long> times = new ArrayList<>();
        for (Future<List<Long>> each : threads.invokeAll(Collections.nCopies(count, caller))) times.addAll(each.get());
        double seconds = (System.nanoTime() - began) / 1e9;
        Collections.sort(times);
        double p99 = times.get((int) Math.ceil(times.size() * 0.99) - 1) / 1e6;
        return "result " + times.size() + " " + seconds + " " + p99;
    }

    /** Returns the nanoseconds of each order. A request whose wait has ended is repeated, as a cabinet would do. */
    private List<Long> settleUntil(long deadline) throws Exception {
        List<Long> times = new ArrayList<>();
        do {
            long order = next.getAndIncrement();
            if (order >= end) throw new IllegalStateException("the prepared orders are used up");
            long began = System.nanoTime();
            String reply;
            do {
                reply = settle(order);
            } while (reply.equals("processing"));
            if (!reply.equals("settled")) throw new IllegalStateException("order " + order + " is " + reply);
            times.add(System.nanoTime() - began);
        } while (System.nanoTime() - deadline < 0);
        return times;
    }

    /** Only one of the examples has Holdfast's classes. */
    private String settle(long order) throws Exception {
        try {
            return settlement.settle(order % accounts, order);
        } catch (RuntimeException e) {
            if (e.getClass().getName().equals("holdfast.HoldfastException$Busy")) return "processing";
            throw e;
        }
    }
}
