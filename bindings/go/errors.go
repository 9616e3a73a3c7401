// SPDX-License-Identifier: MIT

package holdfast

import (
	"context"
	"errors"
	"fmt"
)

// An Error is an outcome or a failure that Holdfast reports. Its text says what has happened, and has no password.
// [errors.Is] compares only the codes, so test an error against one of this package's values, such as [ErrBusy]. To
// read the code, use [errors.As].
type Error struct {
	Code  string // the name that all languages use for this error, such as "HF_BUSY"
	cause error
}

// These errors are outcomes: the store or the database has answered, and the answer is no.
var (
	// ErrBusy means that the time of [Wait] is over, and that the lock or a row in the database is still busy. For a
	// lock, the text names the holder. Try later.
	ErrBusy = fail("HF_BUSY", "the wait has timed out")
	// ErrLost means that the lock ended before its release. Check the work, which may have overlapped with another
	// holder's.
	ErrLost = fail("HF_LOST", "the lock was lost")
	// ErrCancelled means that an operator has removed the wait from the store, as with "holdfast break". Call again if
	// you still want the lock.
	ErrCancelled = fail("HF_CANCELLED", "the wait was cancelled")
	// ErrNotOwner means that the grant was used after [Grant.Unlock], which is a mistake in the program.
	ErrNotOwner = fail("HF_NOT_OWNER", "the grant was unlocked before")
	// ErrStale means that a guard has refused the transaction, because a later holder of the lock has used the
	// database. Start over with a new lock, or pass [Retries].
	ErrStale = fail("HF_STALE", "a later holder of the lock has used the database")
	// ErrRetry means that the database has found a deadlock or a serialization failure, or that a lock was lost during
	// work that watches [Lost]. Start the transaction over, or pass [Retries].
	ErrRetry = fail("HF_RETRY", "the transaction conflicts with another; roll back and repeat it")
	// ErrMismatch means that the name or key is bound to another [Request]. Use a new name or key for a new request.
	// From [Transact] with [Every], it can also mean that the store has the period as done, but the database does not.
	ErrMismatch = fail("HF_MISMATCH", "the name was used for another request")
	// ErrGaveUp means that the work has failed as often as [Tries] allows. After you have repaired the work, use a new
	// name, or run it with "holdfast once --force".
	ErrGaveUp = fail("HF_GAVE_UP", "all tries have failed")
	// ErrResultLost means that the work is done, but that its result was too large to store or does not fit the
	// caller's type. Treat the work as done, and make it return a smaller or plainer result.
	ErrResultLost = fail("HF_RESULT_LOST", "the work is done, but its result is not available")
)

// These errors are failures of the store or the agent. A later call may succeed.
var (
	// ErrUnreachable means that the store has not answered in time, or that its server is read-only. From [LockIn] and
	// [OnceIn], it means that the transaction has lost its connection. Try later; the agent reconnects by itself.
	ErrUnreachable = fail("HF_EUNREACHABLE", "the store does not answer")
	// ErrNoQuorum means that too few of the store's servers or replicas have answered. Try later.
	ErrNoQuorum = fail("HF_ENOQUORUM", "too few servers answer")
	// ErrRefused means that the store has refused the request, for example because the password is wrong.
	// Read the text, and run "holdfast doctor".
	ErrRefused = fail("HF_EREFUSED", "the store has refused the request")
	// ErrExhausted means that memory, disk space or descriptors have run out, or that the program holds more locks than
	// the agent can renew. Read the text, and run "holdfast doctor".
	ErrExhausted = fail("HF_EEXHAUSTED", "a resource is exhausted")
	// ErrAgent means that the agent cannot be started, is too old, hangs or has died. In the first two cases, put the
	// command holdfast of this client's release on the PATH, or name it in $HOLDFAST_AGENT. In the others, the next
	// call starts a new agent.
	ErrAgent = fail("HF_EAGENT", "the agent is missing or has ended")
)

// These errors would come again if the call were repeated.
var (
	// ErrClosed means that [Store.Shutdown] or [Store.Close] has been called. End the task that got this error.
	ErrClosed = fail("HF_ECLOSED", "the store was closed")
	// ErrInvalid means that a name, a URL, an option or a result is wrong. The text says which.
	ErrInvalid = fail("HF_EINVALID", "an argument, an option or a result is not valid")
	// ErrConflict means that the name is in use as another kind of lock, or as a semaphore with another limit. Use each
	// name for only one kind and one limit.
	ErrConflict = fail("HF_ECONFLICT", "the name is in use as another kind of lock")
	// ErrTransaction means that a transaction was used wrongly, as when the work commits by itself, or that the
	// database lacks the schema of [InstallGuards]. The text says what to do.
	ErrTransaction = fail("HF_ETRANSACTION", "the transaction cannot be guarded, or has ended too early")
	// ErrUnsupported means that the store lacks a feature, or that [RequireShared] has refused a local store. The text
	// says which.
	ErrUnsupported = fail("HF_EUNSUPPORTED", "the store or the kind of lock cannot do this")
)

// ErrCommitUnknown means that [Transact] has sent the commit, but has not learned whether it succeeded, as when the
// connection breaks. Its code is HF_EINDOUBT, and its cause is the driver's error. A call with a [Key] is safe to
// repeat. Without a key, look at the data first.
var ErrCommitUnknown = fail("HF_EINDOUBT", commitInDoubt)

const commitInDoubt = "the commit may or may not have succeeded"

func inDoubt(cause error) error { return fail("HF_EINDOUBT", commitInDoubt+": %w", cause) }

// IsInDoubt reports whether err is [ErrCommitUnknown]. Holdfast's packages for other languages have the same test.
func IsInDoubt(err error) bool { return errors.Is(err, ErrCommitUnknown) }

func fail(code, format string, args ...any) error {
	return &Error{code, fmt.Errorf(format, args...)}
}

// withoutCode returns the cause of an Error, for a new one that must not match the old code too.
func withoutCode(err error) error {
	if known, ok := err.(*Error); ok {
		return known.cause
	}
	return err
}

// errNoAnswer is the error of a call whose context has ended while the store had yet to answer. A deadline that passes
// then is a sign of an outage, but a cancellation is not.
func errNoAnswer(ctx context.Context, task string) error {
	if ctx.Err() == context.Canceled {
		return ctx.Err()
	}
	return fail("HF_EUNREACHABLE", "cannot %s, because the store has not answered: %w", task, ctx.Err())
}

// Error returns the text, which begins with "holdfast: ".
func (e *Error) Error() string { return fmt.Sprint("holdfast: ", e.cause) }

// Unwrap returns the cause, through which [errors.As] finds a driver's error.
func (e *Error) Unwrap() error { return e.cause }

// Is reports whether target has the same code.
func (e *Error) Is(target error) bool {
	other, ok := target.(*Error)
	return ok && other.Code == e.Code
}
