// SPDX-License-Identifier: MIT
package ledger;

import java.util.ArrayList;
import java.util.List;
import java.util.Random;
import ledger.Model.Cart;
import ledger.Model.Customer;
import ledger.Model.Deposit;
import ledger.Model.Item;
import ledger.Model.Purchase;
import ledger.Model.Wallet;

/**
 * A small program with JPA, and a rival that commits before one of its steps. A seed decides all of it.
 *
 * @param isInView whether one session lasts for the whole program, as under open-in-view
 * @param account the kind of item that the lock is for. The program changes it only under the lock
 */
record Program(long seed, boolean isInView, Kind account, Locks.Form form, List<Step> steps, Rival rival) {
    enum Kind {
        WALLET(Wallet.class),
        DEPOSIT(Deposit.class),
        PURCHASE(Purchase.class),
        CART(Cart.class),
        CUSTOMER(Customer.class);

        final Class<? extends Item> type;

        Kind(Class<? extends Item> type) {
            this.type = type;
        }

        String table() {
            return name().toLowerCase();
        }

        boolean isVersioned() {
            return this == DEPOSIT || this == PURCHASE;
        }
    }

    enum Action {
        FIND,
        PROXY,
        QUERY,
        FETCH,
        FETCH_FILTERED,
        /** Ends the program if the rival has changed the amount. */
        CHECK,
        PAY_AMOUNT,
        PAY_PARTS,
        CHANGE,
        /** Adds to the list object that the program has got first. */
        ADD_PART,
        FLUSH,
        /** Pays, and rolls back to a savepoint. */
        SAVEPOINT,
        BEGIN,
        /** Begins the transaction with the lock. */
        BEGIN_LOCKED,
        LOCK,
        /** Locks the account of another id, as a transfer does. */
        LOCK_OTHER,
        COMMIT,
        /** Reads the amount, and the parts if the program has loaded them. */
        USE
    }

    record Step(Action action, Kind kind) {
        @Override
        public String toString() {
            return kind == null ? action.name() : action + " " + kind.table();
        }
    }

    enum Change {
        AMOUNT,
        NEW_PART,
        AMOUNT_AND_NEW_PART,
        CHANGED_PART,
        DELETED_PART
    }

    /** It waits for the program's commit if the program has locked its row, or the account that it changes. */
    record Rival(int step, Kind kind, Change change) {}

    private static final List<Action> LOADS =
            List.of(Action.FIND, Action.PROXY, Action.QUERY, Action.FETCH, Action.FETCH_FILTERED);
    private static final List<Action> WORK = List.of(
            Action.FIND, Action.QUERY, Action.CHECK, Action.PAY_AMOUNT, Action.PAY_PARTS, Action.CHANGE,
            Action.CHANGE, Action.ADD_PART, Action.FLUSH, Action.SAVEPOINT);

    static Program of(long seed) {
        return new Generator(seed).generate();
    }

    private static final class Generator {
        private final long seed;
        private final Random random;
        private final Kind account;
        /** Few kinds make it likely that the steps and the rival meet. */
        private final List<Kind> kinds;

        private final List<Step> steps = new ArrayList<>();

        Generator(long seed) {
            this.seed = seed;
            random = new Random(seed * 0x9E3779B97F4A7C15L);
            account = pick(List.of(Kind.WALLET, Kind.DEPOSIT));
            List<Kind> others = List.of(Kind.PURCHASE, Kind.PURCHASE, Kind.CART, Kind.CUSTOMER);
            kinds = List.of(account, pick(others), pick(others));
        }

        Program generate() {
            boolean isInView = random.nextBoolean();
            boolean beginsLocked = isInView && random.nextBoolean();
            if (!beginsLocked) add(Action.BEGIN);
            kinds.stream().filter(kind -> random.nextInt(4) > 0).forEach(this::load);
            if (random.nextBoolean()) steps.add(new Step(Action.CHECK, pick(kinds)));
            if (!beginsLocked) work(random.nextInt(3), false);
            int lock = steps.size();
            underLock(beginsLocked ? Action.BEGIN_LOCKED : Action.LOCK);
            if (isInView && random.nextInt(3) == 0) underLock(Action.BEGIN_LOCKED);
            kinds.stream().distinct().forEach(kind -> steps.add(new Step(Action.USE, kind)));
            int step = random.nextBoolean() ? lock : random.nextInt(steps.size());
            Rival rival = new Rival(step, pick(kinds), pick(List.of(Change.values())));
            return new Program(seed, isInView, account, pick(List.of(Locks.Form.values())), steps, rival);
        }

        private void load(Kind kind) {
            steps.add(new Step(pick(LOADS), kind));
        }

        private void underLock(Action lock) {
            add(lock);
            work(1 + random.nextInt(4), true);
            if (random.nextInt(3) == 0) {
                add(random.nextBoolean() ? Action.LOCK : Action.LOCK_OTHER);
                work(1 + random.nextInt(3), true);
            }
            add(Action.COMMIT);
        }

        private void work(int count, boolean isLocked) {
            for (int i = 0; i < count; i++) {
                Action action = pick(WORK);
                if (action == Action.FLUSH || action == Action.SAVEPOINT) add(action);
                else steps.add(new Step(action, pick(isLocked ? kinds : kinds.subList(1, kinds.size()))));
            }
        }

        private void add(Action action) {
            steps.add(new Step(action, null));
        }

        private <T> T pick(List<T> choices) {
            return choices.get(random.nextInt(choices.size()));
        }
    }
}
