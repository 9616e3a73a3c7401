// SPDX-License-Identifier: MIT

package holdfast

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"errors"
	"log/slog"
	"regexp"
	"slices"
	"strings"
	"time"
)

// standbyPause is the time between a loss or a failure and the next attempt to lead.
const standbyPause = time.Second

// Lead runs work whenever this program is the leader, which is the holder of the mutex of this name. Until then it
// stands by. It blocks, so a service calls it in a goroutine.
//
// The context of the work ends at a loss, with the cause [ErrLost]. The work must then return soon, and Lead stands by
// again. The context also ends with ctx, and at [Store.Shutdown] with the cause [ErrClosed]. Lead then keeps the lock
// until the work has returned, unlocks, and returns nil. If the work returns for a reason of its own, Lead unlocks and
// returns the work's error, which may be nil. It returns such an error even during a shutdown, unless the shutdown
// has caused it: the context's error or cause, ErrClosed, or a database driver's error for a cancelled statement. Lead
// logs the last kind, because a driver may use the same error for a connection that has broken.
//
// Work that fails after [Grant.Guard] has refused its grant with [ErrStale] has lost the lock, so Lead stands by again.
//
// Lead outlasts failures of the store and the agent, and tries again each second. It logs each loss, and each failure
// that differs from the one before, as a warning to [slog.Default]. It gives up only after [ErrInvalid], [ErrConflict]
// or [ErrUnsupported], and if the agent is too old.
//
// The options are those of [Store.Lock], except for [Wait].
func (s *Store) Lead(ctx context.Context, name string, work func(context.Context, *Grant) error,
	options ...Option) error {
	if newRequest("", nil, options).Wait != nil {
		return fail("HF_EINVALID", "Wait does not apply to Lead, which stands by until its context ends")
	}
	options = append(slices.Clip(options), func(r *request) { r.isLeader = true })
	ctx, stop := endingWith(ctx, s.closing)
	defer stop()
	for ctx.Err() == nil {
		grant, err := s.standBy(ctx, name, options)
		if grant == nil {
			return err
		}
		wasLost, err := grant.lead(ctx, work)
		if !wasLost {
			return s.unlessStopped(ctx, name, err)
		}
		lossLog.warn(ctx, "holdfast: the leader has lost its lock", "name", name, "error", err)
		_ = sleep(ctx, standbyPause)
	}
	return nil
}

// standBy waits for the lock through all failures that may pass. At a shutdown it returns neither a grant nor an error.
func (s *Store) standBy(ctx context.Context, name string, options []Option) (*Grant, error) {
	// With a deadline, a lazy store would try to connect until then, and nothing would be logged.
	ctx, stop := endingWith(context.WithoutCancel(ctx), ctx)
	defer stop()
	logged := ""
	for {
		grant, err := s.Lock(ctx, name, options...)
		if err == nil || isPermanent(err) {
			return grant, err
		}
		if ctx.Err() != nil || errors.Is(err, ErrClosed) {
			return nil, nil
		}
		if err.Error() != logged {
			logged = err.Error()
			standbyLog.warn(ctx, "holdfast: the standby cannot wait for its lock yet", "name", name, "error", err)
		}
		_ = sleep(ctx, standbyPause)
	}
}

func isPermanent(err error) bool {
	return slices.ContainsFunc([]error{ErrInvalid, ErrConflict, ErrUnsupported, errAgentTooOld}, func(kind error) bool {
		return errors.Is(err, kind)
	})
}

// lead runs the work for one term, and unlocks.
func (g *Grant) lead(ctx context.Context, work func(context.Context, *Grant) error) (wasLost bool, err error) {
	defer g.Unlock()
	err = g.run(ctx, work)
	return g.isLost() || (err != nil && g.stale.Load()), err
}

// unlessStopped returns the error of a leader's work, or nil if that work has only stopped as it was told to.
func (s *Store) unlessStopped(ctx context.Context, name string, err error) error {
	switch {
	case s.closing.Err() != nil && errors.Is(err, ErrClosed): // ctx may end a moment later, or have another cause
		return nil
	case err == nil || ctx.Err() == nil:
		return err
	case errors.Is(err, ctx.Err()) || errors.Is(err, context.Cause(ctx)):
		return nil
	case isCancelledStatement(err):
		slog.WarnContext(ctx, "holdfast: the leader was stopped while it used its database", "name", name, "error", err)
		return nil
	}
	return err
}

// cancelledStatement matches the servers' codes for a cancelled statement, and what go-sql-driver/mysql and pgx say of
// a connection that they have closed in order to cancel one.
var cancelledStatement = regexp.MustCompile(`^(57014|Error 1317)|(^|: )(invalid connection|conn closed)$`)

// isCancelledStatement recognises the errors that drivers and database/sql return in place of the context's.
func isCancelledStatement(err error) bool {
	if errors.Is(err, ErrCommitUnknown) || strings.Contains(err.Error(), "statement timeout") {
		return false
	}
	return errors.Is(err, sql.ErrTxDone) || errors.Is(err, driver.ErrBadConn) ||
		cancelledStatement.MatchString(codeAndText(err))
}
