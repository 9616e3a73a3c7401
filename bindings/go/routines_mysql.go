// SPDX-License-Identifier: MIT

package holdfast

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
)

// revokeWrites ends the permission to write to protected tables, which holdfast_begin gives and no rollback ends.
const revokeWrites = "SELECT NULL INTO @holdfast_passed"

// revokeOrClose comes just before a library's rollback. If the server has had to close the connection, that rollback
// fails, and so the pool drops the connection.
func revokeOrClose(exec func(statement string) error) {
	if err := exec(revokeWrites); err != nil && !isTxDone(err) {
		_ = exec("ROLLBACK AND NO CHAIN RELEASE")
	}
}

// The flags of holdfast_begin's last argument.
const (
	raisesUnlessRun = 1
	hasNotRead      = 4
)

// mysqlRoutines calls holdfast_begin and one of its two ends.
type mysqlRoutines struct {
	scope
	session      Session
	pool         *sql.DB  // nil unless the session is a reservedSession
	isPlain      bool     // no tracer, hook or adapter is between us and go-sql-driver/mysql
	looks        sync.Map // by its list, each look that a LockIn of the work has left for the end of the transaction
	stamps       int
	owed         atomic.Int64 // the rows to sweep for after the transaction
	sweepsItself bool         // on its own connection, and not in the background
}

func newMySQLRoutines(s scope, session Session) *mysqlRoutines {
	r := &mysqlRoutines{scope: s, session: session}
	if reserved, ok := session.(*reservedSession); ok {
		r.pool, r.isPlain = reserved.pool, reserved.isPlainMySQL
	}
	return r
}

func (r *mysqlRoutines) open(ctx context.Context, p plan) (outcome, error) {
	r.stamps = len(p.stamps())
	// If a repeat raises an error, a first call need not read its answer. But a tracer or an adapter may log errors.
	// It may also have sent a query after BEGIN.
	flags := 0
	if r.isPlain {
		flags = raisesUnlessRun | hasNotRead
	}
	err := r.session.Exec(ctx, fmt.Sprintf("CALL holdfast_begin(%s, %d)", r.openingArguments(p), flags))
	switch {
	case err == nil && r.isPlain:
		return outcome{}, nil
	case err == nil || refusalCode(err) == "LK006":
		return r.readAnswer(ctx)
	}
	meterOf(p.store).reportTakeOver(ctx, p.names(), takeOverIn(err))
	return outcome{}, translateRoutine(ctx, err)
}

func (r *mysqlRoutines) readAnswer(ctx context.Context) (outcome, error) {
	if r.key == "" { // the only answer without a key is "run"
		return outcome{}, nil
	}
	answer, err := r.session.Query(ctx, "SELECT @holdfast_answer AS v")
	if err != nil {
		return outcome{}, translateRoutine(ctx, err)
	}
	return r.readOpening(answer)
}

func (r *mysqlRoutines) close(ctx context.Context, stored []byte) (ending, error) {
	const shortestCall = len("CALL holdfast_end('', '', true)")
	if err := checkPacket(ctx, r.session, shortestCall+len(r.nonce)+2*len(stored)); err != nil {
		return ending{}, err
	}
	if r.owed.Add(drawSweep(max(r.stamps, 1)+len(stored)/bytesPerRow)) > 0 {
		r.sweepsItself = r.pool == nil || !hasSwept.Swap(true)
	}
	if r.isPlain {
		return ending{commit: func(ctx context.Context) error { return r.closeAndCommit(ctx, stored) }}, nil
	}
	end := fmt.Sprintf("holdfast_end('%s', '%s', true)", r.nonce, hexOrNone(stored))
	return usualEnding(r.session, r.confirm), r.call(ctx, end)
}

// closeAndCommit needs no confirmation, because no statement can come between its two steps.
func (r *mysqlRoutines) closeAndCommit(ctx context.Context, stored []byte) error {
	routine := fmt.Sprintf("holdfast_commit('%s', '%s')", r.nonce, hexOrNone(stored))
	err := await(ctx, func() error { return r.call(ctx, routine) })
	if err == nil {
		r.runLooks(ctx, r.session)
		_ = r.session.Commit(ctx) // of the empty transaction that the routine has begun
		return nil
	}
	_ = r.session.Rollback(ctx)
	wasRefused, wasNotSent := errors.As(err, new(*Error)), errors.Is(err, driver.ErrBadConn)
	if wasRefused || wasNotSent {
		return err
	}
	return inDoubt(err)
}

// confirm deletes the witness that holdfast_end has left, so it must not be repeated.
func (r *mysqlRoutines) confirm(ctx context.Context, server sender) error {
	err := server.Exec(ctx, fmt.Sprintf("CALL holdfast_confirm('%s')", r.nonce))
	r.runLooks(ctx, server)
	switch {
	case refusalCode(err) == "LK013":
		return errNotCommitted
	case isMissingOrDenied(err): // any other advice, such as to repeat, would say that nothing was committed
		return translate(err)
	}
	return err
}

func (r *mysqlRoutines) abandon(ctx context.Context) {
	if r.pool == nil { // a reservedSession does this in its rollback
		revokeOrClose(func(statement string) error { return r.session.Exec(ctx, statement) })
	}
	r.runLooks(ctx, r.session)
}

// afterCommit sweeps in the background, so that the locks need not wait. Otherwise runLooks has swept.
func (r *mysqlRoutines) afterCommit(ctx context.Context) {
	if r.pool != nil {
		sweepThrough(ctx, r.pool, r.owed.Swap(0))
	}
}

func (r *mysqlRoutines) call(ctx context.Context, routine string) error {
	return translateRoutine(ctx, r.session.Exec(ctx, "CALL "+routine))
}
