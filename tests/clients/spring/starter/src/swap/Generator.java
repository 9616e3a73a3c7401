// SPDX-License-Identifier: MIT
package swap;

import java.util.ArrayList;
import java.util.List;
import java.util.Random;
import java.util.function.Supplier;
import swap.Step.Kind;
import swap.Step.Lease;

/**
 * Makes programs that are right with Redisson, alone and beside any others, at any isolation level.
 *
 * <p>An <em>account's lock</em> lies around a whole transaction that reads and writes its counter. A <em>short
 * lock</em> lies inside a transaction, before or after the update of a shared counter, and its work never waits for a
 * row. Short locks nest only in the order of their numbers, and a transaction updates only one shared counter.
 */
final class Generator {
    static final int ACCOUNTS = 2;
    /** Those of the accounts, and then the shared ones. */
    static final int COUNTERS = 4;

    private static final int SHORT_LOCKS = 3;

    private final Random random;
    private int lastId;

    private Generator(long seed) {
        random = new Random(new Random(seed).nextLong());
    }

    static List<Step> program(long seed) {
        Generator generator = new Generator(seed);
        return generator.some(3, generator::request);
    }

    private Step request() {
        return switch (random.nextInt(8)) {
            case 0 -> underAccountsLock(Kind.REQUIRED);
            case 1 -> facade();
            case 2 -> new Step.Lock("#", pick(Lease.OUTLASTED, Lease.ABANDONED), List.of());
            case 3 -> new Step.Task(List.of(transaction()));
            default -> transaction();
        };
    }

    private Step underAccountsLock(Kind kind) {
        int account = random.nextInt(ACCOUNTS);
        Step write = new Step.Transaction(kind, oneIn(6), List.of(new Step.ReadAndWrite(++lastId, account)));
        return new Step.Lock("account:" + account, pick(Lease.NONE, Lease.LONG), List.of(write));
    }

    private Step facade() {
        List<Step> body = List.of(new Step.Read(), underAccountsLock(Kind.REQUIRES_NEW));
        return new Step.Transaction(pick(Kind.READ_ONLY, Kind.REQUIRED), false, body);
    }

    private Step transaction() {
        List<Step> body = some(4, this::inTransaction);
        if (oneIn(4)) body.addAll(random.nextInt(body.size() + 1), innerAndOuterHolder());
        Step add = new Step.Add(++lastId, random.nextInt(ACCOUNTS, COUNTERS));
        if (oneIn(2)) body.add(random.nextInt(body.size() + 1), add);
        return new Step.Transaction(pick(Kind.REQUIRED, Kind.READ_COMMITTED), oneIn(8), body);
    }

    private Step inTransaction() {
        return switch (random.nextInt(12)) {
            case 0, 1, 2 -> new Step.Read();
            case 3 -> new Step.Insert(++lastId);
            case 4 -> new Step.Transaction(Kind.SAVEPOINT, oneIn(2), List.of(shortLock(0, List.of())));
            case 5 -> new Step.Lock("#", pick(Lease.SHORT, Lease.OUTLASTED), List.of(new Step.Insert(++lastId)));
            case 6 -> new Step.Task(List.of(new Step.Lock("#", Lease.NONE, List.of(new Step.Insert(++lastId)))));
            default -> shortLock(0, List.of());
        };
    }

    /** An inner transaction holds a short lock, and the outer one then writes under the same name. */
    private List<Step> innerAndOuterHolder() {
        String name = "short:" + random.nextInt(SHORT_LOCKS);
        Step insert = new Step.Insert(++lastId);
        Step first = oneIn(2) ? inner(lock(name, insert)) : lock(name, inner(insert));
        return List.of(new Step.Read(), first, lock(name, new Step.Insert(++lastId)));
    }

    private Step inner(Step step) {
        return new Step.Transaction(Kind.REQUIRES_NEW, oneIn(4), List.of(step));
    }

    private static Step lock(String name, Step step) {
        return new Step.Lock(name, Lease.NONE, List.of(step));
    }

    private Step shortLock(int least, List<Integer> outer) {
        int number = random.nextInt(least, SHORT_LOCKS);
        List<Integer> held = new ArrayList<>(outer);
        held.add(number);
        return new Step.Lock("short:" + number, pick(Lease.NONE, Lease.LONG), some(2, () -> underShortLock(held)));
    }

    private Step underShortLock(List<Integer> held) {
        return switch (random.nextInt(8)) {
            case 0, 1, 2, 3 -> new Step.Read();
            case 4 -> held.size() < 3 ? shortLock(held.getLast(), held) : new Step.Read();
            case 5 -> inner(new Step.Insert(++lastId));
            default -> new Step.Insert(++lastId);
        };
    }

    private List<Step> some(int most, Supplier<Step> step) {
        List<Step> steps = new ArrayList<>();
        for (int count = random.nextInt(most) + 1; count > 0; count--) steps.add(step.get());
        return steps;
    }

    private boolean oneIn(int count) {
        return random.nextInt(count) == 0;
    }

    private <T> T pick(T first, T second) {
        return random.nextBoolean() ? first : second;
    }
}
