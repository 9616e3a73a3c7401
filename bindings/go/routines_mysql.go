// SPDX-License-Identifier: MIT

package holdfast

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"errors"
	"fmt"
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

// mysqlRoutines calls holdfast_begin and one of its two ends.
type mysqlRoutines struct {
	scope
	session Session
	pool    *sql.DB // nil unless the session is a reservedSession
	isPlain bool    // no tracer, hook or adapter is between us and go-sql-driver/mysql
}

func newMySQLRoutines(s scope, session Session) *mysqlRoutines {
	r := &mysqlRoutines{scope: s, session: session}
	if reserved, ok := session.(*reservedSession); ok {
		r.pool, r.isPlain = reserved.pool, reserved.isPlainMySQL
	}
	return r
}

func (r *mysqlRoutines) open(ctx context.Context, p plan) (outcome, error) {
	routine := "holdfast_begin"
	if len(p.stamps()) > 0 {
		routine = "holdfast_begin_v2" // it needs a stamp, and can take over from a silent holder
	}
	// If a repeat raises an error, a first call need not read its answer. But a tracer or an adapter may log errors.
	raises := r.isPlain
	err := r.session.Exec(ctx, fmt.Sprintf("CALL %s(%s, %t)", routine, r.openingArguments(p), raises))
	switch {
	case err == nil && raises:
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
	return r.readOpening(ctx, answer)
}

func (r *mysqlRoutines) close(ctx context.Context, stored []byte) (ending, error) {
	const shortestCall = len("CALL holdfast_end('', '', true)")
	query := func(statement string) (string, error) { return r.session.Query(ctx, statement) }
	if err := checkPacket(shortestCall+len(r.nonce)+2*len(stored), query); err != nil {
		return ending{}, err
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
		_ = r.session.Commit(ctx) // of the empty transaction that the routine has begun
		return nil
	}
	_ = r.session.Rollback(ctx)
	wasRefused, wasNotSent := errors.As(err, new(*Error)), errors.Is(err, driver.ErrBadConn)
	if wasRefused || wasNotSent {
		return err
	}
	return fmt.Errorf("%w: %w", ErrCommitUnknown, err)
}

// confirm deletes the witness that holdfast_end has left, so it must not be repeated after a success. Only
// holdfast_recheck can tell a missing witness from a server that lags.
func (r *mysqlRoutines) confirm(ctx context.Context, server sender) error {
	for _, routine := range []string{"holdfast_confirm", "holdfast_recheck"} {
		err := server.Exec(ctx, fmt.Sprintf("CALL %s('%s')", routine, r.nonce))
		if isMissingOrDenied(err) { // any other code, such as HF_RETRY, would say that nothing was committed
			return translate(err)
		}
		if refusalCode(err) != "LK013" {
			return err
		}
	}
	return errNotCommitted
}

func (r *mysqlRoutines) abandon(ctx context.Context) {
	if r.pool == nil { // a reservedSession does this in its rollback
		revokeOrClose(func(statement string) error { return r.session.Exec(ctx, statement) })
	}
}

func (r *mysqlRoutines) call(ctx context.Context, routine string) error {
	return translateRoutine(ctx, r.session.Exec(ctx, "CALL "+routine))
}
