// SPDX-License-Identifier: MIT
package holdfast.internal.spring.locks;

import holdfast.HoldfastException;
import holdfast.internal.jdbc.SqlErrors;
import holdfast.internal.locks.PlainReleases;
import holdfast.internal.locks.StoreClient;
import holdfast.internal.spring.thread.SpringThread;
import java.util.Collection;
import java.util.Collections;
import java.util.HashSet;
import java.util.Map;
import java.util.Set;
import org.springframework.transaction.support.TransactionSynchronization;
import org.springframework.transaction.support.TransactionSynchronizationManager;

/**
 * The other holders of a store's lock that a transaction of MySQL takes after its snapshot. The guard notices those
 * that have committed a guard. This class notices the others, such as Redisson or a statement in autocommit, if they
 * hold the lock when the transaction asks for it, or have held it in this process. PostgreSQL needs no such check,
 * because it refuses a lost update by itself.
 */
public final class SpringRivals implements TransactionSynchronization {
    /** A holder with this note will send a guard. If it counted as a rival, refused waiters would refuse each other. */
    private static final String NOTE = "inside a transaction";

    /** Only the starter reports a transaction's begin. Otherwise the end of the thread's last one stands in for it. */
    private static final ThreadLocal<Long> LAST_END = ThreadLocal.withInitial(() -> 0L);

    private final long releasesAtBegin;
    private final boolean isBeginKnown;
    private final Set<String> busyNames = new HashSet<>();

    private SpringRivals(boolean isBeginKnown) {
        this.isBeginKnown = isBeginKnown;
        releasesAtBegin = isBeginKnown ? PlainReleases.count() : LAST_END.get();
        TransactionSynchronizationManager.registerSynchronization(this);
    }

    public static void afterBegin() {
        if (SpringThread.find(SpringRivals.class).isEmpty()) new SpringRivals(true);
    }

    /** Call it before each request for names that are new to the thread. Returns the check that follows their grant. */
    public static Runnable watch(StoreClient store, Collection<String> names, Map<String, Object> request) {
        if (!OldSnapshot.existsOnMysql()) return () -> {};
        SpringRivals rivals = SpringThread.find(SpringRivals.class).orElseGet(() -> new SpringRivals(false));
        request.putIfAbsent("note", NOTE);
        for (String name : names) {
            if (store.holders(name).stream().anyMatch(each -> !each.note().equals(NOTE))) rivals.busyNames.add(name);
        }
        return () -> rivals.requireNone(names);
    }

    private void requireNone(Collection<String> names) {
        boolean isCertain = !Collections.disjoint(names, busyNames) || PlainReleases.hasAny(names, releasesAtBegin);
        // From the stand-in, each new thread of a busy process would be in doubt.
        if (!isCertain && !(isBeginKnown && PlainReleases.hasForgotten(releasesAtBegin))) return;
        String text = "the lock " + names + (isCertain ? " has" : " may have") + " had another holder during this "
                + "transaction, whose snapshot may hide that holder's writes; repeat the transaction. To avoid this, ";
        throw HoldfastException.of("HF_RETRY", text + SqlErrors.LOCK_FIRST);
    }

    @Override
    public void afterCompletion(int status) {
        LAST_END.set(PlainReleases.count());
    }
}
