// SPDX-License-Identifier: MIT
package holdfast.spring;

import java.lang.annotation.Documented;
import java.lang.annotation.ElementType;
import java.lang.annotation.Retention;
import java.lang.annotation.RetentionPolicy;
import java.lang.annotation.Target;

/**
 * Runs a method of a bean under a lock that belongs to its transaction, so that one transaction at a time has each key,
 * on all machines. The database keeps the lock and frees it at the commit or the rollback. It needs no store and no
 * agent.
 *
 * <pre>
 * &#64;TransactionLock(key = "'account:' + #account", waitAtMost = "3s")
 * &#64;Transactional
 * public void deposit(long account, int cents) { ... }
 * </pre>
 *
 * <p><b>Inside a transaction,</b> the call joins it, and waits on its connection. At MySQL's default level, it
 * fails with {@link holdfast.HoldfastException.Retry} if another holder has committed since that transaction's first
 * read. To avoid that, give the outer method all keys, {@link #retries}, or {@code isolation = READ_COMMITTED}.
 * <b>Otherwise</b> the call begins a transaction, and locks first. At most two such calls for a name occupy a
 * connection, and the others wait inside the process. Under the lock, MyBatis and Hibernate see the commits of all
 * earlier holders.
 *
 * <p>{@code @Transactional} chooses the manager, the isolation level, the timeout and the rollback rules. It must not
 * be {@code readOnly}, and its propagation must be {@code REQUIRED} or {@code REQUIRES_NEW}. Without it, the method has
 * a transaction of the default manager, which every exception rolls back. If a suspended transaction of the same thread
 * holds the name, the call fails at once with {@code HF_WOULD_DEADLOCK}.
 *
 * <p>The method may also have {@link Once}, but not {@link Locked}, whose rules for keys, durations and calls from the
 * same bean apply here too. {@link TransactionLocker} takes the same locks without an annotation.
 *
 * <p>A thread that has a connection already, as under open-in-view, does not wait inside the process. A call that
 * begins its transaction starts over by itself after a deadlock or an old snapshot if the method has not run yet.
 *
 * <p>{@code @CacheEvict} evicts when the method returns, just before the commit, and after it, also in a
 * transaction-aware cache. <b>{@code @CachePut} evicts too,</b> because a put after the commit could overwrite the next
 * holder's value.
 */
@Documented
@Target({ElementType.METHOD, ElementType.ANNOTATION_TYPE})
@Retention(RetentionPolicy.RUNTIME)
public @interface TransactionLock {
    /**
     * The name of the lock, as a SpEL expression over the method's parameters. Several expressions, or one that gives
     * a collection, take several locks, whose order does not matter.
     *
     * @return expressions such as {@code "'account:' + #id"}
     */
    String[] key() default {};

    /**
     * Further names, which the call locks shared. Such readers exclude only the exclusive holders of a name, and get no
     * permission to write to a protected table. A name that {@link #key} gives too is exclusive. A method needs at
     * least one of the two attributes.
     *
     * @return expressions as in {@link #key}
     */
    String[] shared() default {};

    /**
     * The classes of the JPA entities whose new {@code @Version} or deletion the lock accepts. The lock brings all
     * earlier entities up to date. {@link holdfast.Option#refresh} says when one of another class fails the call.
     *
     * @return entity classes or their supertypes
     */
    Class<?>[] refresh() default {};

    /**
     * Whether the lock leaves alone all entities that {@link #refresh} does not name, as an advisory lock does. It
     * still lasts until the transaction ends. See {@link holdfast.Option#lockOnly}.
     *
     * @return true if the method uses no other entity from before the lock
     */
    boolean lockOnly() default false;

    /**
     * How long a call waits for the lock, before it fails with {@link holdfast.HoldfastException.Busy}. A transaction
     * that it has joined can then go on. MySQL rounds the wait up to whole seconds.
     *
     * @return a duration. The default is 10 seconds
     */
    String waitAtMost() default "";

    /**
     * How often a call that has begun the transaction starts over after {@link holdfast.HoldfastException.Retry}, as
     * after a deadlock. The method runs again with the same arguments. A call that joins leaves that to its caller.
     * If an inner transaction lock was refused, the retry takes it together with the method's own locks. So allow one
     * retry for each inner lock.
     *
     * @return the number of repeats
     */
    int retries() default 0;
}
