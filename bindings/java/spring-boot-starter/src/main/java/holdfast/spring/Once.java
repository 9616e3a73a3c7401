// SPDX-License-Identifier: MIT
package holdfast.spring;

import java.lang.annotation.Documented;
import java.lang.annotation.ElementType;
import java.lang.annotation.Retention;
import java.lang.annotation.RetentionPolicy;
import java.lang.annotation.Target;

/**
 * Lets a method of a bean succeed once for each key, on all machines. A duplicate waits for the first call, and returns
 * that call's result. If the method throws, or returns on an interrupted thread, the next call runs it again.
 *
 * <pre>
 * &#64;Scheduled(cron = "0 0 2 * * *")
 * &#64;Once(key = "'statistics'")
 * public void statistics() { ... }
 * </pre>
 *
 * <p><b>With {@code @Transactional},</b> a mark commits in the same transaction as the work. Every exception rolls both
 * back, even a checked one. <b>Without {@code @Transactional},</b> the store keeps the mark, and the method needs
 * {@link #keep} or a period. Its result may have up to 64 KiB, and it runs again if its process dies between the work
 * and the mark.
 *
 * <p>If a method with {@link #keep} gets a transaction, a key that the store has as done fails with
 * {@code HF_MISMATCH}. If it loses its transaction, the marks in the database no longer count.
 *
 * <p><b>With {@code @Scheduled},</b> a machine that finds the job running elsewhere stands by on a thread of its own,
 * so its scheduler stays free. It takes the job over if the other machine fails or dies. A call from your own code
 * waits for the other machine instead.
 *
 * <p>A {@code String} result is stored as text, and any other as JSON, by {@link ResultJson}. If a result would not
 * come back the same, a transaction is rolled back with {@code HF_EINVALID}. Without a transaction the work stays done,
 * and later calls fail with {@code HF_RESULT_LOST}. A field that Jackson's annotations ignore or convert may differ,
 * and {@link #json} accepts any difference.
 *
 * <p>The method may also have {@link TransactionLock} or {@link Locked}, whose rules for keys, durations and calls from
 * the same bean apply here too. Transactional work needs a store only for {@code @Locked}, a period or
 * {@link #maxHold}. With {@code @TransactionLock}, work that is not periodic can join an open transaction. Any other
 * call inside one fails with {@code HF_ETRANSACTION}, unless it has {@code REQUIRES_NEW}.
 *
 * <p>A mark in the store does not commit with the transactions inside the method, so a pause that loses the key's lock
 * can repeat them. Nothing is marked if one of those transactions has called {@code setRollbackOnly()}. If another has
 * committed, the call then fails with {@code HF_ETRANSACTION}.
 */
@Documented
@Target({ElementType.METHOD, ElementType.ANNOTATION_TYPE})
@Retention(RetentionPolicy.RUNTIME)
public @interface Once {
    /**
     * The name of the work, as a SpEL expression over the method's parameters. Methods that give the same name share
     * one mark.
     *
     * @return an expression such as {@code "'order:' + #id"}
     */
    String key();

    /**
     * Content to which the key is bound. A call with the same key and other content fails with {@code HF_MISMATCH}.
     *
     * @return a SpEL expression whose text or bytes are compared, such as {@code "#cents"}; by default none
     */
    String request() default "";

    /**
     * The classes of the JPA entities whose new version is accepted, as in {@link TransactionLock#refresh}. It needs a
     * transaction. Beside another lock, the classes of both annotations count.
     *
     * @return entity classes or their supertypes
     */
    Class<?>[] refresh() default {};

    /**
     * Whether the call leaves alone all entities that {@link #refresh} does not name, as {@link
     * holdfast.Option#lockOnly} says. Beside another lock, it is enough that one annotation says so.
     *
     * @return true if the method uses no entity from before the call, apart from those of {@link #refresh}
     */
    boolean lockOnly() default false;

    /**
     * Whether every caller, the first too, gets what the result's JSON decodes to, even if that is another value.
     * Where the return type says only {@code Object} or {@code ?}, the copy has maps, lists, texts and numbers.
     *
     * <p>Use it for a type such as {@code Map<String, Object>}, in which a small {@code Long} comes back as an
     * {@code Integer}. Without this attribute, only a field that Jackson ignores or converts may differ. The first
     * caller then gets the original, and a repeat gets what the JSON has.
     *
     * @return false to refuse a result that would not come back the same
     */
    boolean json() default false;

    /**
     * How long the work stays done. It must cover the latest repeat that you expect. With {@code @Transactional}, it
     * may be {@code "forever"}. Without a transaction, the most is 366 days.
     *
     * @return a duration. The default is for ever with {@code @Transactional}. With {@link #every}, it is the period
     *     and its retention, which for a daily job is another 48 hours. Any other method must give it
     */
    String keep() default "";

    /**
     * Lets the method succeed once in each period. {@code holdfast jobs} then shows it.
     *
     * <p>A method with {@code fixedRate}, several schedules or {@link #keep} has periods only with this attribute. A
     * scheduler may be a little early, so the last 5 seconds of a period already count for the next period. If a period
     * is shorter than 50 seconds, only its last tenth does.
     *
     * <p>If the store is unreachable at a scheduled time, the instance stands by until it answers. If further scheduled
     * times come while an instance stands by, it afterwards calls the job for the latest of them, and skips the others.
     *
     * @return a cron expression, or a length such as {@code day} or {@code 15m}. The default is the cron expression of
     *     {@code @Scheduled}, unless {@link #keep} is given
     */
    String every() default "";

    /**
     * How much later than usual each period begins. With a length as {@link #every}, give the scheduled time, so that
     * a late run stays in its period.
     *
     * @return a duration, such as {@code 2h} for a daily job at 02:00; by default none
     */
    String offset() default "";

    /**
     * The time zone of {@link #every}.
     *
     * <p>A named zone needs the system's package tzdata. Without it, the job fails at each scheduled time, and the
     * application logs an error at its start.
     *
     * @return a zone such as {@code Asia/Shanghai}; by default that of {@code @Scheduled}, or else the JVM's
     */
    String zone() default "";

    /**
     * After how many failures the work is given up. Later calls then fail with {@code HF_GAVE_UP}. With
     * {@code @Transactional}, it needs {@link #every}. A call that finds the name of {@link Locked} busy can count as a
     * failure too.
     *
     * @return the number of runs that may fail, or 0 for no limit
     */
    int tries() default 0;

    /**
     * How long a run may keep its lock. After this time, another machine can take over a job that hangs. With
     * {@code @Transactional}, that machine must also wait until the hanging transaction has ended.
     *
     * @return a duration; by default there is no limit
     */
    String maxHold() default "";

    /**
     * How long a call waits for a run elsewhere, before it fails with {@link holdfast.HoldfastException.Busy}.
     *
     * @return a duration. The default is 10 seconds, but a periodic method with {@code @Scheduled} waits until its
     *     period ends, and another scheduled one for a day. With {@link #skipIfBusy}, a call does not wait by default
     */
    String waitAtMost() default "";

    /**
     * Whether a call that finds the work running elsewhere returns at once, and never takes it over. The method must
     * be {@code void}.
     *
     * <p>No instance of a scheduled job stands by then, as in ShedLock. So a period whose run has failed stays undone,
     * unless the scheduler calls the job again in that period.
     *
     * @return false to wait or to stand by
     */
    boolean skipIfBusy() default false;
}
