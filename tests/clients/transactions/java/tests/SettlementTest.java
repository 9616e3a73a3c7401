// SPDX-License-Identifier: MIT
import static org.junit.jupiter.api.Assertions.assertEquals;

import holdfast.HoldfastException;
import holdfast.SpringGuards;
import holdfast.SpringTransactions;
import java.util.Collections;
import java.util.concurrent.Callable;
import java.util.concurrent.CyclicBarrier;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.Test;

/** Spring and MyBatis settle 10 orders, each by 4 callers who check before the lock and after it. */
class SettlementTest extends Bank {
    private static final int ORDERS = 10;
    private static final int CALLERS = 4;

    private final SpringMyBatis bank = new SpringMyBatis(POOL);
    private final CyclicBarrier allHaveChecked = new CyclicBarrier(CALLERS);

    interface Settlement {
        void settle(String order) throws Exception;
    }

    SettlementTest() throws Exception {}

    /** An order is a row of the table account, whose balance is 1 once it is paid. */
    private boolean isPaid(String order) {
        return bank.read(order) == 1;
    }

    private void checkBeforeTheLock(String order) throws Exception {
        assertEquals(false, isPaid(order));
        allHaveChecked.await(2, TimeUnit.MINUTES);
    }

    private Void payUnlessPaid(String order) {
        if (isPaid(order)) return null;
        bank.send(deposit);
        bank.write(order, 1);
        return null;
    }

    private void assertEachOrderIsPaidOnce(Settlement settlement) throws Exception {
        ExecutorService threads = Executors.newFixedThreadPool(CALLERS);
        for (int i = 0; i < ORDERS; i++) {
            String order = newAccount();
            Callable<Void> caller = () -> {
                settlement.settle(order);
                return null;
            };
            for (Future<Void> result : threads.invokeAll(Collections.nCopies(CALLERS, caller))) result.get();
            assertEquals(1, balance(order));
        }
        threads.shutdown();
        assertEquals(ORDERS, balance(id));
    }

    @Test
    void withJoin() throws Exception {
        SpringGuards guards = new SpringGuards(POOL);
        assertEachOrderIsPaidOnce(order -> {
            try {
                bank.inTransaction(() -> {
                    checkBeforeTheLock(order);
                    guards.join(STORE, order);
                    return payUnlessPaid(order);
                });
            } catch (HoldfastException.Retry e) {
                // At MySQL's default level, the first check has fixed a snapshot, which the guard finds too old.
                assertEquals(false, SERVER.isPostgresql());
            }
        });
    }

    @Test
    void withHoldfastsTransaction() throws Exception {
        SpringTransactions transactions = new SpringTransactions(STORE, bank.manager(), POOL);
        assertEachOrderIsPaidOnce(order -> {
            checkBeforeTheLock(order);
            transactions.run(order, transaction -> payUnlessPaid(order));
        });
    }
}
