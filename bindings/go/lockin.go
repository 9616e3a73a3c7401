// SPDX-License-Identifier: MIT

package holdfast

import (
	"context"
	"crypto/sha256"
	"database/sql"
	"encoding/hex"
	"errors"
	"fmt"
	"math"
	"reflect"
	"slices"
	"strings"
)

const (
	lockSavepoint = "holdfast_lock"
	nameMax       = 1024
)

var errEndedAfterWait = fail("HF_ETRANSACTION", "the wait has timed out, and the transaction has ended; begin again")

// LockIn locks the names until tx ends, and then runs work. It needs no store, since the database itself holds these
// transaction locks. The database needs the schema of [InstallGuards]. A name has 1 to 1,024 bytes of UTF-8, and a
// transaction may lock it again. Read what the locks protect only after you have them.
//
// LockIn returns the work's error as it is, and leaves the commit or the rollback to the caller. On MySQL, if the work
// returns nil although the transaction has lost its locks, LockIn rolls tx back and returns [ErrTransaction], or
// [ErrRetry] if it can see a conflict. On PostgreSQL, the driver's Commit reports a transaction that has failed.
//
// The work may be nil, but a protected table on MySQL accepts writes only while the work runs. There is one exception:
// with the context and the transaction that [Transact] gives to its work, a call without work permits writes until that
// transaction ends. With protected tables on MySQL, begin your own transactions with [context.WithoutCancel]. A
// cancellation would otherwise return the connection to its pool before LockIn can end the permission to write.
//
// The options are [Wait], by default 10 s, and [TakeOverThrough]. If the wait ends first, LockIn returns [ErrBusy], and
// the transaction can go on. A deadlock, or a snapshot that has missed a holder, gives [ErrRetry], which [Retries]
// covers inside Transact. A transaction that has ended, or a missing routine or right, gives [ErrTransaction]. After
// any failure to lock except ErrBusy and [ErrInvalid] for an argument, LockIn has rolled tx back, so its Commit fails.
func LockIn(ctx context.Context, tx Tx, names []string, work func() error, options ...Option) error {
	l, err := newTransactionLock(tx, names, options)
	if err != nil {
		return err
	}
	if tx.mysql {
		return l.runOnMySQL(ctx, work)
	}
	if err := l.takeOnPostgres(ctx); err != nil || work == nil {
		return err
	}
	return work() // it needs no proof, because the drivers fail the commit of a failed transaction
}

// A transactionLock has the checked arguments of LockIn.
type transactionLock struct {
	tx      Tx
	names   []string
	digests []string
	wait    int64   // in milliseconds
	pool    *sql.DB // of TakeOverThrough, or nil
}

func newTransactionLock(tx Tx, names []string, options []Option) (transactionLock, error) {
	req := newRequest("", nil, append([]Option{Wait(databaseWait)}, options...))
	allowed := request{Wait: req.Wait, TakeOverThrough: req.TakeOverThrough}
	if !reflect.DeepEqual(req, allowed) {
		return transactionLock{}, fail("HF_EINVALID", "LockIn has only the options Wait and TakeOverThrough")
	}
	digests, err := digestsOf(names)
	if err != nil {
		return transactionLock{}, err
	}
	return transactionLock{tx, names, digests, int64(math.Ceil(*req.Wait)), req.TakeOverThrough}, tx.check()
}

// digestsOf returns the keys of the names' rows, in the order in which every client locks them.
func digestsOf(names []string) (digests []string, err error) {
	if len(names) == 0 {
		return nil, fail("HF_EINVALID", "LockIn needs at least one name")
	}
	for _, name := range names {
		if name == "" || len(name) > nameMax || !isText(name) {
			return nil, fail("HF_EINVALID", "%.100q is no name; pass 1 to %d bytes of UTF-8 without NUL", name, nameMax)
		}
		sum := sha256.Sum256([]byte(name))
		digests = append(digests, hex.EncodeToString(sum[:16]))
	}
	slices.Sort(digests)
	return slices.Compact(digests), nil
}

// literal returns the names as the routines take them, in a form that no charset can change.
func (l transactionLock) literal() string {
	return "'#holdfast-digests:" + strings.Join(l.digests, ",") + "'"
}

// knownPool returns the pool of the transaction's database, or nil.
func (l transactionLock) knownPool(ctx context.Context) *sql.DB {
	if l.pool != nil {
		return l.pool
	}
	if l.tx.pool != nil {
		if pool, err := l.tx.pool(); err == nil {
			return pool
		}
	}
	if outer := enclosingOf(ctx); outer != nil && outer.mysql != nil {
		return outer.mysql.pool
	}
	return nil
}

// countWait runs the step that takes the locks, and counts its time as a wait.
func (l transactionLock) countWait(ctx context.Context, take func() error) error {
	wait, outcome := meterIn(ctx).beginWait(l.names), acquiresFailed
	defer func() { wait.end(outcome) }() // a library's hook may panic
	err := take()
	outcome = outcomeOfWait(err)
	return err
}

// takeOnPostgres uses a savepoint, because a timeout would otherwise fail the whole transaction.
func (l transactionLock) takeOnPostgres(ctx context.Context) error {
	const statements = "SAVEPOINT %[1]s; SELECT holdfast_lock(%[2]s, %[3]d); RELEASE SAVEPOINT %[1]s"
	err := l.countWait(ctx, func() error {
		return l.tx.exec(ctx, fmt.Sprintf(statements, lockSavepoint, l.literal(), l.wait))
	})
	if errors.Is(err, ErrBusy) && !l.tx.undo(ctx, lockSavepoint) {
		err = errEndedAfterWait
	}
	return l.failWith(ctx, err)
}

func (l transactionLock) runOnMySQL(ctx context.Context, work func() error) (err error) {
	p, err := l.takeOnMySQL(ctx, work != nil)
	if err != nil {
		return l.failWith(ctx, err)
	}
	if work == nil {
		leaveWithOnce(p)
		return nil
	}
	hasSucceeded := false
	defer func() {
		if errOfLeave := p.leave(ctx, hasSucceeded); err == nil {
			err = errOfLeave
		}
	}()
	err = work()
	hasSucceeded = err == nil
	return err
}

// takeOnMySQL asks for the permission to write only if the end of a work, or else Transact, will take it back.
func (l transactionLock) takeOnMySQL(ctx context.Context, hasWork bool) (p *permission, err error) {
	permits := hasWork
	if !hasWork {
		if permits, err = enclosingOf(ctx).revokesIn(ctx, l.tx); err != nil {
			return nil, err
		}
	}
	p = newPermission(l, permits)
	err = l.withTakeOver(ctx, func() error {
		return l.countWait(ctx, func() error { return p.enter(ctx) })
	})
	if errors.Is(err, ErrBusy) { // after any other error, the rollback ends the permission
		if errOfLeave := p.leave(ctx, false); errOfLeave != nil {
			return nil, errOfLeave
		}
	}
	return p, err
}

// errLost explains the failure of a statement that follows the wait or the work.
func (l transactionLock) errLost(cause error) error {
	code, advice := "HF_ETRANSACTION", "the work of LockIn must neither commit, nor roll back, nor ignore an error"
	switch {
	case isConflict(cause):
		code, advice = "HF_RETRY", "begin again"
	case isLostConnection(cause):
		advice = endedNote
	}
	if known := (*Error)(nil); errors.As(cause, &known) {
		cause = known.cause
	}
	return fail(code, "the transaction that locks %s has ended or failed: %w; %s", listNames(l.names), cause, advice)
}

// failWith names the locks in an error, which may be nil. Unless they were only busy, it rolls back: after a deadlock
// on MySQL, each further statement would commit by itself.
func (l transactionLock) failWith(ctx context.Context, err error) error {
	if err == nil {
		return nil
	}
	if !errors.Is(err, ErrBusy) {
		_ = l.tx.rollback()
	}
	failure := "cannot lock " + listNames(l.names)
	var known *Error
	switch {
	case errors.As(err, &known):
		return meterIn(ctx).countRefusal(fail(known.Code, "%s: %w", failure, known.cause))
	case ctx.Err() != nil && !errors.Is(err, ctx.Err()):
		return fmt.Errorf("holdfast: %s: %w: %w", failure, ctx.Err(), err)
	case isTxDone(err):
		return fail("HF_ETRANSACTION", "%s: %w; pass a transaction that is open", failure, err)
	}
	return fmt.Errorf("holdfast: %s: %w", failure, err)
}

func listNames(names []string) string {
	const most = 8
	if len(names) > most {
		return fmt.Sprintf("%q and %d more", names[:most], len(names)-most)
	}
	return fmt.Sprintf("%q", names)
}
