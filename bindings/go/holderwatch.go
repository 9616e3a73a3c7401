// SPDX-License-Identifier: MIT

package holdfast

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"time"
)

// A holderWatch ends the silent holders of transaction locks on MySQL, which shows them only outside a transaction.
type holderWatch struct {
	names   []string
	literal string
	meter   *meter
	// worker is the holder that the routine last saw at work, and when. The next look may use another connection.
	worker atomic.Pointer[string]
	report atomic.Pointer[string] // of the last look, for an error's text
}

var errTakeOverIsOff = errors.New("take-over is off")

// withTakeOver watches the holders during the wait, if it has a pool, and once more after a wait in vain.
func (l transactionLock) withTakeOver(ctx context.Context, wait func() error) error {
	w := &holderWatch{names: l.names, literal: l.literal(), meter: meterIn(ctx)}
	outer := enclosingOf(ctx)
	pool := l.poolForTakeOver(outer)
	waiting, stop := context.WithCancel(ctx)
	if pool != nil {
		go w.keepLooking(waiting, askPool(pool))
	}
	err := wait()
	stop()
	switch {
	case !hasWaitedInVain(err):
	case pool != nil:
		w.lookOnce(ctx, askPool(pool))
	case outer != nil:
		outer.blocked.Store(w, true)
	default:
		return withAdvice(err, "for take-over, give LockIn the option TakeOverThrough")
	}
	if asksToEndSilent(err) {
		return withAdvice(err, "LockIn makes that call itself, so try again"+valueOr(w.report.Load(), ""))
	}
	return err
}

func (l transactionLock) poolForTakeOver(outer *enclosing) *sql.DB {
	if l.pool != nil {
		return l.pool
	}
	if l.tx.pool != nil {
		if pool, err := l.tx.pool(); err == nil {
			return pool
		}
	}
	if outer != nil {
		return outer.pool
	}
	return nil
}

// hasWaitedInVain leaves out a timeout that shows take-over to be off. With innodb_rollback_on_timeout, none shows it.
func hasWaitedInVain(err error) bool {
	wasRolledBack := errors.Is(err, ErrRetry) && strings.Contains(err.Error(), "back while it waited")
	return asksToEndSilent(err) || wasRolledBack || errors.Is(err, context.DeadlineExceeded)
}

func withAdvice(err error, advice string) error {
	var known *Error
	if !errors.As(err, &known) {
		return err
	}
	return fail(known.Code, "%w; %s", known.cause, advice)
}

func askPool(pool *sql.DB) asker {
	return func(ctx context.Context, q question) error {
		conn, err := pool.Conn(ctx)
		if err != nil {
			return err
		}
		defer conn.Close()
		return q(ctx, sqlSender{target: conn})
	}
}

func (w *holderWatch) keepLooking(ctx context.Context, ask asker) {
	for sleep(ctx, shortestSilence) == nil {
		if err := ask(ctx, w.look); err != nil && ctx.Err() == nil {
			warnOfFailedLook(ctx, w.names, err)
			return
		}
	}
}

// lookOnce waits only briefly for its look, because the pool may be full until the caller gives its connection back.
func (w *holderWatch) lookOnce(ctx context.Context, ask asker) {
	brief, stop := context.WithTimeout(ctx, time.Second)
	go func() {
		defer stop()
		patient, cancel := context.WithTimeout(context.WithoutCancel(ctx), confirmationWait)
		defer cancel()
		warnOfFailedLook(patient, w.names, ask(patient, w.look))
	}()
	<-brief.Done()
}

// look is not cut short by the end of the wait, which the look itself may have caused.
func (w *holderWatch) look(ctx context.Context, server sender) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), databaseWait)
	defer cancel()
	for _, statement := range []string{
		"SELECT " + valueOr(w.worker.Load(), "0, 0") + " INTO @holdfast_worker, @holdfast_worked_s",
		"ROLLBACK AND NO CHAIN NO RELEASE",
		"CALL holdfast_end_silent_holders(" + w.literal + ")",
	} {
		if err := server.Exec(ctx, statement); err != nil {
			return translate(err)
		}
	}
	answer, err := server.Query(ctx, "SELECT CONCAT(@holdfast_worker, ' ', @holdfast_worked_s, ';', "+
		"COALESCE(@holdfast_ended, @holdfast_obstacle, '')) AS v")
	if err != nil {
		return err
	}
	return w.read(ctx, answer)
}

func (w *holderWatch) read(ctx context.Context, answer string) error {
	var connection, second int64
	if _, err := fmt.Sscanf(answer, "%d %d;", &connection, &second); err != nil {
		return errUnknownAnswer(answer)
	}
	w.worker.Store(pointer(fmt.Sprintf("%d, %d", connection, second)))
	_, report, _ := strings.Cut(answer, ";")
	if report == "" {
		return errTakeOverIsOff
	}
	w.report.Store(pointer(" (" + report + ")"))
	w.meter.reportTakeOver(ctx, w.names, report)
	return nil
}

func warnOfFailedLook(ctx context.Context, names []string, err error) {
	if err != nil && !errors.Is(err, errTakeOverIsOff) {
		failedTakeOverLog.warn(ctx, "holdfast: take-over has failed: "+err.Error(), namesAttr(names))
	}
}
