// SPDX-License-Identifier: MIT
package holdfast.spring;

import java.lang.annotation.Documented;
import java.lang.annotation.ElementType;
import java.lang.annotation.Retention;
import java.lang.annotation.RetentionPolicy;
import java.lang.annotation.Target;

/**
 * Runs a method of a bean under a lock, so that one call at a time runs for each key, on all machines. The lock is
 * renewed while the method runs.
 *
 * <pre>
 * &#64;Locked(key = "'account:' + #account", waitAtMost = "3s")
 * &#64;Transactional
 * public Receipt charge(long account, int cents) { ... }
 * </pre>
 *
 * <p><b>With {@code @Transactional},</b> a call takes the lock, begins the transaction, sends the guard, runs the
 * method, commits and releases, as {@link holdfast.SpringTransactions} does. The guard makes the database refuse a
 * holder once a later holder has been there, so no update is lost. Such a refusal arrives as
 * {@link holdfast.HoldfastException.Stale}, and a conflict, such as a deadlock, as
 * {@link holdfast.HoldfastException.Retry}. The attributes of {@code @Transactional} have these effects:
 *
 * <ul>
 *   <li>The manager, the isolation level, the timeout and the rollback rules apply as usual. So a checked exception
 *       commits by default, unless the method also has {@link Once}.
 *   <li>With the propagation {@code SUPPORTS}, {@code NOT_SUPPORTED} or {@code NEVER}, the method has a lock, but no
 *       transaction and no guard.
 *   <li>With {@code readOnly}, {@code NESTED} or {@code MANDATORY}, the method is locked like one without
 *       {@code @Transactional}, and Spring then begins, joins or demands its transaction as usual.
 *   <li>With {@code REQUIRES_NEW}, the call suspends its caller's transaction, and takes all these steps itself.
 * </ul>
 *
 * <p>A method that calls {@code setRollbackOnly()} and returns is rolled back, and its caller gets the result. If only
 * an inner method has marked the transaction, the call fails with {@code HF_ETRANSACTION}. If a method throws in a
 * transaction that is marked rollback-only, the caller gets the method's exception, and not Spring's
 * {@code UnexpectedRollbackException}. So a checked exception does not prove that the transaction has committed.
 *
 * <p><b>Without {@code @Transactional},</b> each transaction that begins inside the method is guarded. If the lock was
 * lost while the method ran, the call ends with {@link holdfast.HoldfastException.Lost}, unless such a transaction has
 * committed and no guard was refused.
 *
 * <p>Without {@code REQUIRES_NEW}, a call inside a transaction joins it, and keeps its lock until that transaction
 * ends. If it has another lock already, a wait that ends fails with {@link holdfast.HoldfastException.Retry}, for the
 * outer method's {@link #retries}. At MySQL's default level, so does a call whose lock has had another holder since the
 * transaction's first read. To avoid that, give the outer method all keys, {@link #retries}, or an isolation level of
 * your choice. A transaction that has completed, as in a listener after the commit, counts as absent. An interrupt ends
 * the wait with {@code HF_CANCELLED}, and the thread stays interrupted.
 *
 * <p><b>An asynchronous method</b> returns a {@code CompletionStage}, a {@code CompletableFuture} or a reactive type
 * such as {@code Mono} and {@code Flux}, or is a {@code suspend} function. Its call waits without a thread, and is not
 * re-entrant. The method is then called on a virtual thread, without its caller's thread-local values, and only
 * transactions that begin there before it returns are guarded. The lock lasts until the result completes or fails.
 *
 * <ul>
 *   <li>A reactive type locks for each subscription, and needs Reactor. A cancellation ends the lock as soon as
 *       the method's own transaction has ended. Holdfast cannot see work that ignores the cancellation, such as that of
 *       {@code Mono.fromFuture}, or the commit of another bean's transaction. For that work, return a future.
 *   <li>Cancelling the returned future withdraws the wait. It cannot stop work that has begun, which keeps its lock.
 *   <li>With {@code @Async}, the executor's thread waits for the lock, calls the method, and waits for its future.
 *   <li>A writable transaction of the method, or of its caller, can have no guard. It is refused unless the method has
 *       {@link #lockOnly}. The lock then ends after the commit of the method's own transaction.
 * </ul>
 *
 * <p>The application does not start if the annotation cannot take effect, as on a method that is private, static or
 * final, or that returns a stream. Nor does it start if the bean calls the method itself, because that call would miss
 * Spring's proxy, and take no lock.
 *
 * <p>Durations are written as in Spring Boot's properties, such as {@code 500ms}, {@code 3s} or {@code PT1M}. Each
 * text may contain placeholders, such as <code>${shop.wait}</code>.
 *
 * <p><b>Caches.</b> In a guarded transaction, MyBatis and Hibernate read the database and not their caches.
 * {@code @CacheEvict} and {@code @CachePut} on the annotated method act under the lock, after the commit. In a call
 * that joins a transaction, and beside {@code @Cacheable}, they act before the commit, and a rollback then evicts their
 * entries before the release. {@code @Cacheable} alone acts outside the lock, and so do the annotations of a caller
 * without a lock.
 *
 * <p>{@code @Retryable}, of Spring Retry or of Spring 7, acts outside the lock. Each of its tries takes the lock anew,
 * and has its own transaction.
 */
@Documented
@Target({ElementType.METHOD, ElementType.ANNOTATION_TYPE})
@Retention(RetentionPolicy.RUNTIME)
public @interface Locked {
    /**
     * The name of the lock, as a SpEL expression over the method's parameters. Several expressions, or one that gives
     * a collection, take several locks. A call fails with {@link IllegalArgumentException} if a key or a part of it is
     * null, is an object without a {@code toString()} of its own, or is a collection that is joined with text.
     *
     * <p>A method that begins a transaction takes all its locks in one call. Any other method takes them one by one in
     * sorted order, and keeps those that it has while it waits.
     *
     * @return expressions such as {@code "'account:' + #id"} or {@code "'import'"}
     */
    String[] key();

    /**
     * The classes of the JPA entities whose new version the lock accepts, as in {@link TransactionLock#refresh}.
     *
     * @return entity classes or their supertypes
     */
    Class<?>[] refresh() default {};

    /**
     * Whether the lock is only a lock, as {@link holdfast.Option#lockOnly} says. It is then taken before the method's
     * own transaction, if there is one, and released when the method returns, even inside a caller's transaction. No
     * transaction gets a guard for it, so the method can have no {@link #retries}. Beside {@link Once} and
     * {@code @Transactional}, the guard stays, and the option only limits what is reloaded.
     *
     * @return true for a lock that protects no rows
     */
    boolean lockOnly() default false;

    /**
     * How long a call waits in all, for the lock, at the guard and over its retries, before it fails with
     * {@link holdfast.HoldfastException.Busy}. The method's own time does not count.
     *
     * @return a duration. The default is 10 seconds, but with {@link #skipIfBusy} a call does not wait by default
     */
    String waitAtMost() default "";

    /**
     * Whether a call that finds the lock busy returns without running the method, which must be {@code void},
     * or give no value, as {@code Mono<Void>} does. Such a call first waits for the lock only if you give
     * {@link #waitAtMost}.
     *
     * @return false to throw {@link holdfast.HoldfastException.Busy}
     */
    boolean skipIfBusy() default false;

    /**
     * How long the lock lasts if it is not to be renewed. After this time the lock is lost, even if the method still
     * runs. As in Redisson, the lease also lasts through a pause of the JVM.
     *
     * @return a duration; by default the lock is renewed
     */
    String lease() default "";

    /**
     * How long the name stays taken after the grant, even if the method returns or throws sooner. A retry must wait
     * for that time too.
     *
     * @return a duration; by default none
     */
    String minHold() default "";

    /**
     * Whether waiters are served in the order of their arrival.
     *
     * @return true for a fair lock
     */
    boolean fair() default false;

    /**
     * How often a call starts over with a new lock after {@link holdfast.HoldfastException.Stale} or
     * {@link holdfast.HoldfastException.Retry}. It needs {@code @Transactional}. The method runs again with the same
     * arguments, so it must not change them, as JPA does when it gives a new entity its id.
     *
     * <p>At READ COMMITTED, the method waits for the busy lock of an inner {@code @Locked} call for at most 8 seconds.
     * It starts over sooner only if that lock's holder is itself waiting for a lock or a connection. At a higher level,
     * a busy inner lock starts it over at once. The retry happens even if the method catches the exception, so allow
     * one retry for each inner call that may be busy.
     *
     * <p>The retry takes the method's own locks and the inner locks that it has met together, before its transaction
     * begins. If one of them then stays busy, the call throws {@link holdfast.HoldfastException.Busy}. The locks are
     * taken together only if both annotations agree in {@link #lease}, {@link #minHold} and {@link #fair}, the inner
     * one allows a wait, and the outer method has no {@link Once#maxHold}. The retry also begins with any
     * transaction lock, and any lock of {@code Store.asLock} or {@code SpringGuards.join}, that was refused with
     * {@link holdfast.HoldfastException.Retry}.
     *
     * @return the number of repeats
     */
    int retries() default 0;
}
