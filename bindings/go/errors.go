// SPDX-License-Identifier: MIT

package holdfast

import (
	"errors"
	"fmt"
)

// An Error is an outcome or a failure that Holdfast reports. [errors.Is] compares only the codes.
type Error struct {
	Code  string // such as "HF_BUSY"
	cause error
}

// The errors that callers usually handle.
var (
	ErrBusy        = fail("HF_BUSY", "the wait has timed out")
	ErrLost        = fail("HF_LOST", "the lock was lost")
	ErrStale       = fail("HF_STALE", "a later holder of the lock has used the database")
	ErrRetry       = fail("HF_RETRY", "the transaction conflicts with another; roll back and repeat it")
	ErrMismatch    = fail("HF_MISMATCH", "the name was used for another request")
	ErrGaveUp      = fail("HF_GAVE_UP", "all tries have failed")
	ErrUnreachable = fail("HF_EUNREACHABLE", "the store does not answer")
	ErrAgent       = fail("HF_EAGENT", "the agent is missing or has ended")
	ErrClosed      = fail("HF_ECLOSED", "the store was closed")
	ErrInvalid     = fail("HF_EINVALID", "an argument, an option or a result is not valid")
	ErrTransaction = fail("HF_ETRANSACTION", "the transaction cannot be guarded, or has ended too early")
	ErrResultLost  = fail("HF_RESULT_LOST", "the work is done, but its result is not available")
	ErrUnsupported = fail("HF_EUNSUPPORTED", "the store, the agent or the kind of lock cannot do this")
)

// ErrCommitUnknown means that [Transact] has sent the commit, but has not learned whether it succeeded, as when the
// connection breaks. It is wrapped together with the driver's error, and has no code. A call with a [Key] is safe to
// repeat. Without a key, look at the data first.
var ErrCommitUnknown = errors.New("holdfast: the commit may or may not have succeeded")

func fail(code, format string, args ...any) error {
	return &Error{code, fmt.Errorf(format, args...)}
}

func (e *Error) Error() string { return fmt.Sprint("holdfast: ", e.cause) }

func (e *Error) Unwrap() error { return e.cause }

// Is reports whether target has the same code.
func (e *Error) Is(target error) bool {
	other, ok := target.(*Error)
	return ok && other.Code == e.Code
}
