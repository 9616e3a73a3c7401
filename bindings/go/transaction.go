// SPDX-License-Identifier: MIT

package holdfast

import (
	"context"
	"errors"
	"time"
)

// reopenings is how often a transaction begins again after a conflict that came before its work.
const reopenings = 10

// A transaction is one transaction of Transact, from its beginning to its commit or rollback.
type transaction[T any] struct {
	routines
	plan       plan
	session    Session
	db         Database[T]
	tx         T
	cancel     context.CancelFunc // of the context that the library has kept
	began      time.Time          // by the wall clock, which also counts a suspend
	errOfWork  error
	commitSent bool
}

// runTransaction runs the work in one transaction, and returns when that has ended. Duplicates of a key can conflict
// in the opening: MySQL deadlocks those that waited for a rollback. No work has run then, so it is safe to begin again.
func runTransaction[T any](ctx context.Context, p plan, db Database[T], work storedWork[T]) (outcome, error) {
	for conflicts := 0; ; conflicts++ {
		hasWorked := false
		out, err := tryTransaction(ctx, p, db, func(ctx context.Context, tx T) ([]byte, error) {
			hasWorked = true
			return work(ctx, tx)
		})
		if hasWorked || !errors.Is(err, ErrRetry) || conflicts == reopenings {
			return out, err
		}
		if takeOverIn(err) != "" {
			p.limit.allowForTakeOver()
		}
		meterOf(p.store).count(transactionsRetried)
	}
}

func tryTransaction[T any](ctx context.Context, p plan, db Database[T], work storedWork[T]) (outcome, error) {
	if _, hasDeadline := ctx.Deadline(); !hasDeadline && db.timeout > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, db.timeout)
		defer cancel()
	}
	t, err := begin(ctx, p, db)
	if err != nil {
		return outcome{}, err
	}
	defer t.enclose()()
	defer t.end(ctx)
	out, err := t.open(ctx, p)
	if err != nil {
		return outcome{}, err
	}
	if out.wasDone {
		return out, t.commit(ctx, usualEnding(t.session, nil))
	}
	if out.stored, err = t.runWork(ctx, work); err != nil {
		return outcome{}, err
	}
	ending, err := t.close(ctx, out.stored)
	if err != nil {
		return outcome{}, t.noteEnded(ctx, err)
	}
	if err = t.commit(ctx, ending); err == nil {
		t.afterCommit(ctx)
	}
	return out, err
}

func begin[T any](ctx context.Context, p plan, db Database[T]) (_ *transaction[T], err error) {
	t := &transaction[T]{plan: p, db: db}
	if t.tx, t.session, t.cancel, err = db.beginDetached(ctx); err != nil {
		return nil, err
	}
	t.began = time.Now().Round(0)
	t.routines = newRoutines(db.Dialect, newScope(p.key), t.session)
	return t, nil
}

// beginDetached lets ctx end only the wait for a connection and for BEGIN. If database/sql kept ctx, it would roll back
// in the background when ctx ends. We could then neither clean the connection, nor wait before we release the locks.
func (db Database[T]) beginDetached(ctx context.Context) (T, Session, context.CancelFunc, error) {
	kept, cancel := context.WithCancel(context.WithoutCancel(ctx))
	stopForwarding := context.AfterFunc(ctx, cancel)
	defer stopForwarding()
	tx, session, err := db.Begin(showingDeadline{kept, ctx})
	if err != nil {
		cancel()
		if ctx.Err() != nil {
			err = ctx.Err()
		}
	}
	return tx, session, cancel, err
}

// showingDeadline is a context that reports the caller's deadline, but does not end with it. For a context without
// any deadline, GORM would apply its DefaultTransactionTimeout.
type showingDeadline struct {
	context.Context
	caller context.Context
}

func (c showingDeadline) Deadline() (time.Time, bool) { return c.caller.Deadline() }

func (t *transaction[T]) runWork(ctx context.Context, work storedWork[T]) (stored []byte, err error) {
	call := func(tx T) error {
		return callWork(func() (err error) {
			stored, err = work(ctx, tx)
			return err
		})
	}
	began := time.Now()
	defer t.plan.limit.excludeWork(began)
	if t.db.wrapWork != nil {
		err = t.db.wrapWork(ctx, t.tx, call)
	} else {
		err = call(t.tx)
	}
	if err != nil {
		t.errOfWork = err
		return nil, translateConflict(err)
	}
	if t.plan.once != nil && len(stored) > resultMax {
		return nil, fail("HF_EINVALID", "with Every a result has at most 64 KiB, but this one has %d bytes; "+
			"the work was rolled back", len(stored))
	}
	if ctx.Err() == nil && mayHaveGivenUp(ctx) {
		return nil, errAfterLoss(t.plan, began)
	}
	return stored, ctx.Err()
}

// end rolls back unless the commit was sent. A transaction whose rollback fails can never commit either.
func (t *transaction[T]) end(ctx context.Context) {
	defer t.cancel()
	if t.commitSent {
		return
	}
	patient, cancel := context.WithTimeout(context.WithoutCancel(ctx), databaseWait)
	defer cancel()
	t.abandon(patient)
	if t.session.Rollback(patient) != nil { // after a success, the work has lost some other connection
		t.warnIfEnded(ctx)
	}
}
