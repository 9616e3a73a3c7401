// SPDX-License-Identifier: MIT

/**
 * Locks that hold across machines, work that is done once, and transactions that stay right when a lock fails.
 *
 * <pre>{@code
 * Store store = Store.open("redis://localhost");
 * try (Grant grant = store.lock("order:1001")) {
 *     // one at a time
 * }
 * }</pre>
 *
 * <p>Begin with {@link holdfast.Store}. {@link holdfast.ThreadLock} has the methods of Redisson's locks. To protect
 * data in PostgreSQL, MySQL or MariaDB, let {@link holdfast.Transactions} take the lock and run the transaction.
 * {@link holdfast.Option} has all options, and {@link holdfast.HoldfastException} has all error codes.
 *
 * <p>The client logs its few warnings to the {@link System.Logger} named {@code holdfast}.
 */
package holdfast;
