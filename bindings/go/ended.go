// SPDX-License-Identifier: MIT

package holdfast

import (
	"context"
	"database/sql/driver"
	"errors"
	"fmt"
	"io"
	"net"
	"regexp"
	"time"
)

// A holder that take-over has ended sees only a lost connection, and can no longer ask the server why.

const shortestSilence = time.Second

const endedNote = "take-over may have ended this transaction because it was silent: see docs/operation/take-over.md"

// lostConnection matches the words of PgBouncer, go-sql-driver/mysql and pgx.
var lostConnection = regexp.MustCompile(`^08P01.*server conn crashed|(^|: )(invalid connection|conn closed)$`)

func isLostConnection(err error) bool {
	text := codeAndText(err)
	return codesLostConnection.has(text) || lostConnection.MatchString(text) || errors.Is(err, driver.ErrBadConn) ||
		errors.Is(err, io.ErrUnexpectedEOF) || errors.As(err, new(*net.OpError))
}

// mayBeEnded reports whether take-over can be the cause of err, which may be nil. On MySQL it ends only holders of
// locks. After the end of ctx, a driver closes the connection itself.
func (t *transaction[T]) mayBeEnded(ctx context.Context, err error) bool {
	if err == nil || ctx.Err() != nil || time.Since(t.began) < shortestSilence {
		return false
	}
	return (t.db.Dialect == PostgresDialect || len(t.plan.grants) > 0) && isLostConnection(err)
}

// noteEnded adds the note to an error of the close or the commit.
func (t *transaction[T]) noteEnded(ctx context.Context, err error) error {
	if !t.mayBeEnded(ctx, err) {
		return err
	}
	return fmt.Errorf("%w; %s", err, endedNote)
}

// warnIfEnded logs the note for an error of the work. Callers may compare that error with ==, so it is not wrapped.
func (t *transaction[T]) warnIfEnded(ctx context.Context) {
	if t.mayBeEnded(ctx, t.errOfWork) {
		endedLog.warn(ctx, fmt.Sprintf("holdfast: %v; %s", t.errOfWork, endedNote), namesAttr(t.plan.mutex.Names))
	}
}
