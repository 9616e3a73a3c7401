// SPDX-License-Identifier: MIT

package holdfast

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"strings"
)

// routines calls the schema's routines in one transaction of Transact. Every argument is a number, a stamp or
// hexadecimal, so the statements need no escaping, and no charset can change them.
type routines interface {
	// open guards the stamps and opens the key's mark. Unless the outcome wasDone, the work and the close must follow.
	open(ctx context.Context, p plan) (outcome, error)
	// close proves that this is still the healthy transaction that was opened, and completes the mark. It may leave
	// that to the ending which it returns.
	close(ctx context.Context, stored []byte) (ending, error)
	// abandon comes before a rollback.
	abandon(ctx context.Context)
	// afterCommit follows a commit of work that has succeeded.
	afterCommit(ctx context.Context)
}

func newRoutines(dialect Dialect, s scope, session Session) routines {
	if dialect == MySQLDialect {
		return newMySQLRoutines(s, session)
	}
	return postgresRoutines{s, session}
}

// openingArguments returns the arguments that holdfast_open and holdfast_begin share.
func (s scope) openingArguments(p plan) string {
	return fmt.Sprintf("'%s', '%s', '%s', '%s', %d, %d", s.nonce,
		orNone(strings.Join(p.stamps(), ",")), s.hexKey(), orNone(p.digest), int64(p.keep), p.limit.inDatabase())
}

// translateRoutine is translate for the statements of Transact. It also explains a transaction that the work has
// ended, and makes sure that the end of ctx is visible, for which some drivers have an error of their own.
func translateRoutine(ctx context.Context, err error) error {
	switch {
	case err == nil:
		return nil
	case ctx.Err() != nil && !errors.Is(err, ctx.Err()):
		return fmt.Errorf("%w: %w", ctx.Err(), err)
	case isTxDone(err):
		return fail("HF_ETRANSACTION", "%w; the work must leave the commit and the rollback to Transact", err)
	}
	return translate(err)
}

func isTxDone(err error) bool {
	const pgxTxClosed = "tx is closed"
	return errors.Is(err, sql.ErrTxDone) || err.Error() == pgxTxClosed
}
