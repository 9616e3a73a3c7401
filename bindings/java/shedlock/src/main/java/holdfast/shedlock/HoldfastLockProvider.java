// SPDX-License-Identifier: MIT
package holdfast.shedlock;

import holdfast.Grant;
import holdfast.HoldfastException;
import holdfast.Option;
import holdfast.Store;
import java.time.Duration;
import java.util.Objects;
import java.util.Optional;
import net.javacrumbs.shedlock.core.ExtensibleLockProvider;
import net.javacrumbs.shedlock.core.LockConfiguration;
import net.javacrumbs.shedlock.core.SimpleLock;

/**
 * Keeps the locks of ShedLock's {@code @SchedulerLock} in a {@link Store}. Each lock is the mutex of its name.
 *
 * <p>A lock lasts for {@code lockAtMostFor}, even through a pause of the JVM. If the JVM dies, the name is free as soon
 * as {@code lockAtLeastFor} has passed. An extension cannot shorten the first {@code lockAtLeastFor}, and a longer one
 * that it sets holds only while this JVM runs.
 *
 * <p>These locks do not exclude those of another provider, so all instances of a service must switch together.
 */
public final class HoldfastLockProvider implements ExtensibleLockProvider {
    private final Store store;
    private final String prefix;

    /**
     * Creates a provider that uses ShedLock's names as they are.
     *
     * @param store where the locks are kept. The provider never closes it
     */
    public HoldfastLockProvider(Store store) {
        this(store, "");
    }

    /**
     * Creates a provider whose names cannot meet those of another application.
     *
     * @param store where the locks are kept. The provider never closes it
     * @param prefix what precedes each name, such as {@code "shop/"}
     */
    public HoldfastLockProvider(Store store, String prefix) {
        this.store = Objects.requireNonNull(store, "store");
        this.prefix = Objects.requireNonNull(prefix, "prefix");
    }

    /**
     * Takes the lock if it is free. It never waits for another holder.
     *
     * @param configuration the name, and the longest and the shortest hold
     * @return the lock, which any thread may unlock or extend, or nothing if the name is taken
     * @throws HoldfastException if the store fails, since it is then unknown whether the task runs elsewhere
     * @throws IllegalStateException if the thread is interrupted. It stays interrupted
     */
    @Override
    public Optional<SimpleLock> lock(LockConfiguration configuration) {
        String name = prefix + configuration.getName();
        try {
            Grant grant = store.lock(
                    name,
                    Option.lockOnly(), // it only decides who runs the job, perhaps inside its transaction
                    Option.waitAtMost(Duration.ZERO),
                    Option.firmLease(TaskLock.leaseOf(configuration)),
                    Option.minHold(configuration.getLockAtLeastFor()));
            return Optional.of(TaskLock.of(grant, configuration));
        } catch (HoldfastException.Busy e) {
            return Optional.empty();
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            throw new IllegalStateException("the thread was interrupted before it could lock " + name, e);
        }
    }
}
