// SPDX-License-Identifier: MIT
//
// The agent for the Java libraries, each of which implements Library. ../agents.py describes the protocol.

import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStreamReader;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.Phaser;
import java.util.concurrent.ThreadLocalRandom;
import java.util.concurrent.atomic.AtomicLong;
import java.util.concurrent.locks.Lock;

public class Agent {
    interface Owner {
        void acquire() throws Exception;

        void release() throws Exception;

        static Owner of(Lock lock) {
            return new Owner() {
                @Override
                public void acquire() {
                    lock.lock();
                }

                @Override
                public void release() {
                    lock.unlock();
                }
            };
        }
    }

    interface Library {
        // Returns the library's version.
        String open(String url) throws Exception;

        Owner owner(String name) throws Exception;
    }

    static Library lib;

    static boolean order(String name) {
        try {
            Owner owner = lib.owner(name);
            owner.acquire();
            owner.release();
            return true;
        } catch (Exception e) {
            System.err.println(e);
            return false;
        }
    }

    static String orders(String prefix, int threads, long ms) throws Exception {
        AtomicLong count = new AtomicLong();
        AtomicLong failed = new AtomicLong();
        AtomicLong began = new AtomicLong();
        Phaser start = new Phaser(threads + 1);
        List<Thread> all = new ArrayList<>();
        for (int t = 0; t < threads; t++) {
            Thread thread = new Thread(() -> {
                start.arriveAndAwaitAdvance();
                do {
                    if (!order(prefix + "-" + count.incrementAndGet())) {
                        failed.incrementAndGet();
                    }
                } while (System.nanoTime() - began.get() < ms * 1_000_000);
            });
            thread.start();
            all.add(thread);
        }
        began.set(System.nanoTime());
        start.arrive();
        for (Thread thread : all) {
            thread.join();
        }
        return "ok " + (count.get() - failed.get()) + " " + (System.nanoTime() - began.get()) + " " + failed + " -1";
    }

    static int pickName(int names) {
        while (true) {
            int index = ThreadLocalRandom.current().nextInt(names);
            if (ThreadLocalRandom.current().nextInt(index + 1) == 0) {
                return index;
            }
        }
    }

    static String sale(String prefix, int threads, long warmUpMs, long ms, int names) throws Exception {
        AtomicLong count = new AtomicLong();
        AtomicLong longestWait = new AtomicLong();
        long begin = System.nanoTime() + warmUpMs * 1_000_000;
        long end = begin + ms * 1_000_000;
        List<Thread> all = new ArrayList<>();
        for (int t = 0; t < threads; t++) {
            Thread thread = new Thread(() -> {
                try {
                    for (long asked = System.nanoTime(); asked < end; asked = System.nanoTime()) {
                        Owner owner = lib.owner(prefix + "-" + pickName(names));
                        owner.acquire();
                        long at = System.nanoTime();
                        longestWait.accumulateAndGet(at - asked, Math::max);
                        count.addAndGet(at >= begin && at < end ? 1 : 0);
                        Thread.sleep(1);
                        owner.release();
                    }
                } catch (Exception e) {
                    fail(e);
                }
            });
            thread.start();
            all.add(thread);
        }
        for (Thread thread : all) {
            thread.join();
        }
        return "ok " + count + " 0 " + longestWait;
    }

    static void fail(Exception e) {
        System.out.println("failed " + String.valueOf(e).replace('\n', ' '));
        System.out.flush();
        Runtime.getRuntime().halt(1);
    }

    static String execute(String[] w) throws Exception {
        int[] n = new int[4];
        for (int i = 0; i < 4 && i + 2 < w.length; i++) {
            n[i] = Integer.parseInt(w[i + 2]);
        }
        switch (w[0]) {
        case "open":
            return "ok " + lib.open(w[1]);
        case "orders":
            return orders(w[1], n[0], n[1]);
        case "sale":
            return sale(w[1], n[0], n[1], n[2], n[3]);
        default:
            throw new IllegalArgumentException("unknown command " + w[0]);
        }
    }

    static void run(Library library) throws IOException {
        lib = library;
        BufferedReader in = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
        for (String line = in.readLine(); line != null; line = in.readLine()) {
            try {
                System.out.println(execute(line.trim().split(" +")));
                System.out.flush();
            } catch (Exception e) {
                fail(e);
            }
        }
        Runtime.getRuntime().halt(0);
    }
}
