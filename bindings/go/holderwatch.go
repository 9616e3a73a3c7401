// SPDX-License-Identifier: MIT

package holdfast

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"time"
)

// A holderWatch ends the silent holders of transaction locks on MySQL, which shows them only outside a transaction.
type holderWatch struct {
	ctx     context.Context // of a waiter, for the log and the meter
	names   []string
	literal string
	// worker is the holder that the routine last saw at work, and when. The next look may use another connection.
	worker string
	report atomic.Pointer[string] // of the last look, for an error's text; it is empty if take-over is off
}

func (l transactionLock) newHolderWatch(ctx context.Context) *holderWatch {
	return &holderWatch{ctx: context.WithoutCancel(ctx), names: l.names, literal: l.literal(), worker: "0, 0"}
}

// withTakeOver has the holders watched during the wait, if it knows a pool, and once more after a wait in vain.
func (l transactionLock) withTakeOver(ctx context.Context, wait func() error) error {
	began := time.Now()
	err := l.watchDuring(ctx, wait)
	switch {
	case refusalCode(err) == "LK008" && time.Since(began).Milliseconds() >= l.wait: // the server has rolled back
		w := l.newHolderWatch(ctx)
		w.warnOfFailure(w.look(ctx, txSender{l.tx}))
	case asksToEndSilent(err):
		return withAdvice(err, l.lookOnceMore(ctx))
	case errors.Is(err, context.DeadlineExceeded):
		l.lookOnceMore(ctx)
	}
	return err
}

func (l transactionLock) watchDuring(ctx context.Context, wait func() error) error {
	if pool := l.knownPool(ctx); pool != nil {
		hasEnded := new(atomic.Bool)
		defer hasEnded.Store(true)
		defer time.AfterFunc(shortestSilence, func() { watchThrough(pool, l.newHolderWatch(ctx), hasEnded) }).Stop()
	}
	return wait()
}

// lookOnceMore returns the advice for the caller.
func (l transactionLock) lookOnceMore(ctx context.Context) string {
	const advice = "LockIn makes that call itself, so try again"
	pool, outer, w := l.knownPool(ctx), enclosingOf(ctx), l.newHolderWatch(ctx)
	switch {
	case pool != nil:
		if report := watchThrough(pool, w, nil).awaitReport(ctx); report != "" {
			return advice + " (" + report + ")"
		}
	case outer != nil && outer.mysql != nil:
		outer.blocked.Store(w, true)
	default:
		return "for take-over, give LockIn the option TakeOverThrough"
	}
	return advice
}

func withAdvice(err error, advice string) error {
	var known *Error
	if !errors.As(err, &known) {
		return err
	}
	return fail(known.Code, "%w; %s", known.cause, advice)
}

// look is not cut short by the end of the wait, which the look itself may have caused.
func (w *holderWatch) look(ctx context.Context, server sender) error {
	ctx, cancel := patiently(ctx)
	defer cancel()
	for _, statement := range []string{
		"SELECT " + w.worker + " INTO @holdfast_worker, @holdfast_worked_s",
		"ROLLBACK AND NO CHAIN NO RELEASE",
		"CALL holdfast_end_silent_holders(" + w.literal + ")",
	} {
		if err := server.Exec(ctx, statement); err != nil {
			return translate(err)
		}
	}
	answer, err := server.Query(ctx, "SELECT CONCAT(@holdfast_worker, ' ', @holdfast_worked_s, ' ', "+
		"@holdfast_ended IS NOT NULL, ';', COALESCE(@holdfast_ended, @holdfast_obstacle, '')) AS v")
	if err != nil {
		return err
	}
	return w.read(answer)
}

func (w *holderWatch) read(answer string) error {
	var connection, second, hasEnded int64
	if _, err := fmt.Sscanf(answer, "%d %d %d;", &connection, &second, &hasEnded); err != nil {
		return errUnknownAnswer(answer)
	}
	w.worker = fmt.Sprintf("%d, %d", connection, second)
	_, report, _ := strings.Cut(answer, ";")
	w.report.Store(&report)
	if hasEnded == 1 {
		meterIn(w.ctx).reportTakeOver(w.ctx, w.names, report)
	}
	return nil
}

func (w *holderWatch) warnOfFailure(err error) { warnOfFailedLook(w.ctx, w.names, err) }

func warnOfFailedLook(ctx context.Context, names []string, err error) {
	if err != nil {
		failedTakeOverLog.warn(ctx, "holdfast: take-over has failed: "+err.Error(), namesAttr(names))
	}
}
