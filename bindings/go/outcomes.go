// SPDX-License-Identifier: MIT

package holdfast

import (
	"context"
	"errors"
)

var errDone = fail("HF_DONE", "the work is done")

// outcomeOfWait takes a context's deadline for a limit of the wait, unless the error also has a failure of the store.
func outcomeOfWait(err error) figure {
	switch {
	case err == nil:
		return acquiresGranted
	case errors.Is(err, ErrBusy), errors.Is(err, context.DeadlineExceeded) && !errors.As(err, new(*Error)):
		return acquiresBusy
	case errors.Is(err, context.Canceled), errors.Is(err, ErrCancelled), errors.Is(err, ErrClosed):
		return acquiresCancelled
	case errors.Is(err, errDone), errors.Is(err, ErrMismatch), errors.Is(err, ErrGaveUp):
		return acquiresAnsweredByMark
	}
	return acquiresFailed
}

func outcomeOfAttempt(out outcome, err error) figure {
	switch {
	case err == nil && out.wasDone:
		return transactionsRepeated
	case err == nil:
		return transactionsCommitted
	case errors.Is(err, ErrCommitUnknown):
		return transactionsUnknown
	case errors.Is(err, ErrStale), out.wasLost:
		return transactionsStale
	case errors.Is(err, ErrBusy), out.wasBusy:
		return transactionsBusy
	}
	return transactionsFailed
}

// countAttempt counts an attempt of Transact, unless a call inside its work has counted the error.
func (m *meter) countAttempt(out outcome, err error) {
	if err == nil || !errors.As(err, new(countedCause)) {
		m.count(outcomeOfAttempt(out, err))
	}
}

// countRefusal counts the error of a call in an open transaction, if that is ErrStale or ErrBusy. It returns the error
// in a form that an enclosing Transact does not count again.
func (m *meter) countRefusal(err error) error {
	refusal, isOurs := err.(*Error)
	if !isOurs || !(refusal.Is(ErrStale) || refusal.Is(ErrBusy)) {
		return err
	}
	m.countAttempt(outcome{}, err)
	return &Error{refusal.Code, countedCause{refusal.cause}}
}

// A countedCause stands in for the cause of an Error that has been counted.
type countedCause struct{ error }

func (c countedCause) Unwrap() error { return errors.Unwrap(c.error) }

// meterIn returns the meter for a call that has no store, but may be inside the work of a Transact that has one.
func meterIn(ctx context.Context) *meter {
	if run := runOf(ctx); run != nil && !run.hasEnded.Load() {
		return run.meter
	}
	return processMeter
}
