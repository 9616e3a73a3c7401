// SPDX-License-Identifier: MIT
package holdfast;

import holdfast.internal.base.Causes;
import holdfast.internal.base.Note;

/**
 * An outcome or a failure that Holdfast reports. {@link #code} tells which one it is. The four codes that most programs
 * handle have subclasses: {@code HF_BUSY} is a {@link Busy}, {@code HF_LOST} is a {@link Lost}, {@code HF_STALE} is a
 * {@link Stale}, and {@code HF_RETRY} is a {@link Retry}.
 *
 * <p><b>The call was stopped.</b> End the task.
 *
 * <ul>
 *   <li>{@code HF_CANCELLED}: An interrupt has ended a wait, or work that is done once has returned on an interrupted
 *       thread. The thread stays interrupted. A wait also ends with this code if an operator removes it from the store.
 *   <li>{@code HF_ECLOSED}: The store is closed, or is closing.
 * </ul>
 *
 * <p><b>Work that is done once</b> has three codes of its own.
 *
 * <ul>
 *   <li>{@code HF_MISMATCH}: The name or key was first used with another {@link Option#request}. Use a new name for the
 *       new request. {@link Transactions#once} has a further case for periodic work.
 *   <li>{@code HF_GAVE_UP}: All runs that {@link Option#tries} allows have failed. Use a new name to try again.
 *   <li>{@code HF_RESULT_LOST}: The work counts as done, but its result could not be stored, or this caller cannot read
 *       it. Let the work return a smaller or plainer result.
 * </ul>
 *
 * <p><b>The program has a mistake.</b> Correct the call, as the message says.
 *
 * <ul>
 *   <li>{@code HF_EINVALID}: An argument is wrong, an option does not apply to the call, or a transaction's result
 *       cannot be stored.
 *   <li>{@code HF_WOULD_DEADLOCK}: The thread would wait without a limit for a name that it holds itself. Take the name
 *       only once.
 *   <li>{@code HF_ECONFLICT}: The name is in use as another kind of lock, or as a semaphore with another limit.
 *   <li>{@code HF_NOT_OWNER}: The work of {@link Store#once} has closed its own grant.
 *   <li>{@code HF_ETRANSACTION}: A call was made inside another transaction, the work has ended its transaction, or the
 *       database lacks or denies a part of Holdfast's schema. See {@link Transactions}.
 * </ul>
 *
 * <p><b>The outcome is unknown.</b> {@code HF_EINDOUBT} says that a commit {@linkplain #isInDoubt is in doubt}.
 *
 * <p><b>The store, the database or the agent has failed.</b> A call that was to acquire a lock has acquired nothing.
 *
 * <ul>
 *   <li>{@code HF_EUNREACHABLE}: The store has not answered in time, or the connection to the database has failed
 *       before the commit. Try later.
 *   <li>{@code HF_ENOQUORUM}: Too few of the store's servers have answered. Try later.
 *   <li>{@code HF_EREFUSED}: The store or the database has refused the request, for example because the account lacks a
 *       right. The message has the reason.
 *   <li>{@code HF_EEXHAUSTED}: Memory, disk space or file descriptors have run out, or the program holds more locks
 *       than the agent can renew.
 *   <li>{@code HF_EUNSUPPORTED}: The store lacks the feature. The message says which.
 *   <li>{@code HF_EAGENT}: The agent cannot be started, is too old, hangs or has died. In the first two cases, install
 *       the agent of this client's release where {@link Store#open(String, Option...)} looks for it. If the agent has
 *       died, the next call starts a new one.
 * </ul>
 */
@SuppressWarnings("serial")
public class HoldfastException extends RuntimeException {
    /** The code of {@link Busy}. */
    public static final String HF_BUSY = "HF_BUSY";

    /** The code of {@link Lost}. */
    public static final String HF_LOST = "HF_LOST";

    /** The code of {@link Stale}. */
    public static final String HF_STALE = "HF_STALE";

    /** The code of {@link Retry}. */
    public static final String HF_RETRY = "HF_RETRY";

    /** An interrupt or an operator has stopped the call. */
    public static final String HF_CANCELLED = "HF_CANCELLED";

    /** The store is closed, or is closing. */
    public static final String HF_ECLOSED = "HF_ECLOSED";

    /** The name or key was first used with another request. */
    public static final String HF_MISMATCH = "HF_MISMATCH";

    /** All allowed runs have failed. */
    public static final String HF_GAVE_UP = "HF_GAVE_UP";

    /** The work is done, but its result is not available. */
    public static final String HF_RESULT_LOST = "HF_RESULT_LOST";

    /** An argument, an option or a result is wrong. */
    public static final String HF_EINVALID = "HF_EINVALID";

    /** The thread would wait for itself. */
    public static final String HF_WOULD_DEADLOCK = "HF_WOULD_DEADLOCK";

    /** The name is in use as another kind of lock, or with another limit. */
    public static final String HF_ECONFLICT = "HF_ECONFLICT";

    /** The work has closed its own grant. */
    public static final String HF_NOT_OWNER = "HF_NOT_OWNER";

    /** The transaction or its database does not allow the call. */
    public static final String HF_ETRANSACTION = "HF_ETRANSACTION";

    /** A commit may or may not have succeeded. */
    public static final String HF_EINDOUBT = "HF_EINDOUBT";

    /** The store has not answered in time, or the connection to the database has failed before the commit. */
    public static final String HF_EUNREACHABLE = "HF_EUNREACHABLE";

    /** Too few of the store's servers have answered. */
    public static final String HF_ENOQUORUM = "HF_ENOQUORUM";

    /** The store or the database has refused the request. */
    public static final String HF_EREFUSED = "HF_EREFUSED";

    /** A resource has run out. */
    public static final String HF_EEXHAUSTED = "HF_EEXHAUSTED";

    /** The store or the agent lacks the feature. */
    public static final String HF_EUNSUPPORTED = "HF_EUNSUPPORTED";

    /** The agent cannot be started, hangs or has died. */
    public static final String HF_EAGENT = "HF_EAGENT";

    private static final long serialVersionUID = 3438415494903252289L;

    /** The name of the outcome. */
    private final String code;

    private HoldfastException(String code, String message) {
        super(message);
        this.code = code;
    }

    @Override
    public String getMessage() {
        for (Throwable each : getSuppressed()) {
            if (each instanceof Note) return super.getMessage() + "; " + each.getMessage();
        }
        return super.getMessage();
    }

    /**
     * Like {@link #of(String, String, Throwable)}, without a cause.
     *
     * @param code such as {@code HF_ETRANSACTION}
     * @param message what has happened, and what to do
     * @return the exception, for the caller to throw
     */
    public static HoldfastException of(String code, String message) {
        return switch (code) {
            case HF_BUSY -> new Busy(code, message);
            case HF_LOST -> new Lost(code, message);
            case HF_STALE -> new Stale(code, message);
            case HF_RETRY -> new Retry(code, message);
            default -> new HoldfastException(code, message);
        };
    }

    /**
     * Creates an exception as Holdfast itself would. It is meant for integrations with frameworks.
     *
     * @param code such as {@code HF_ETRANSACTION}. {@code HF_BUSY} gives a {@link Busy}, and so on
     * @param message what has happened, and what to do
     * @param cause the error behind it, or null
     * @return the exception, for the caller to throw
     */
    public static HoldfastException of(String code, String message, Throwable cause) {
        return (HoldfastException) of(code, message).initCause(cause);
    }

    /**
     * Tells whether an error has ended a transaction of Holdfast whose commit may or may not have succeeded, as when
     * the connection breaks. A call with a key is safe to repeat. Without a key, look at the data first.
     *
     * @param error what the call has thrown, or an exception that wraps it
     * @return true if it or one of its causes has the code {@link #HF_EINDOUBT}
     */
    public static boolean isInDoubt(Throwable error) {
        return Causes.of(error)
                .anyMatch(cause -> cause instanceof HoldfastException own && own.code.equals(HF_EINDOUBT));
    }

    /** {@return the name of the outcome, such as {@link #HF_MISMATCH} or {@link #HF_EUNREACHABLE}} */
    public String code() {
        return code;
    }

    /**
     * Another holder has the name, and the wait has reached its limit. The message names the holder. Try later. A
     * thread gets this exception at once if it waits, with a limit, for a name that it holds itself.
     */
    public static final class Busy extends HoldfastException {
        private Busy(String code, String message) {
            super(code, message);
        }
    }

    /**
     * The lock was {@linkplain Grant lost} before its release. Check the work, because it may have overlapped with
     * another holder's. {@link Store#once} has not marked that work as done.
     */
    public static final class Lost extends HoldfastException {
        private Lost(String code, String message) {
            super(code, message);
        }
    }

    /**
     * The database has refused this holder, because a later holder of the lock has been there. Repeat the call, or give
     * {@link Transactions} the option {@link Option#retries}. If you commit the transaction yourself, as after
     * {@link Grant#guard}, first roll it back and release the lock.
     */
    public static final class Stale extends HoldfastException {
        private Stale(String code, String message) {
            super(code, message);
        }
    }

    /**
     * The transaction has conflicted with another one, for example in a deadlock. Repeat the call, or give
     * {@link Transactions} the option {@link Option#retries}. If you commit the transaction yourself, as after
     * {@link Grant#guard} or {@link Jdbc#onceIn}, first roll it back and release the lock.
     */
    public static final class Retry extends HoldfastException {
        private Retry(String code, String message) {
            super(code, message);
        }
    }
}
