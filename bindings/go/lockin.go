// SPDX-License-Identifier: MIT

package holdfast

import (
	"context"
	"crypto/sha256"
	"database/sql"
	"encoding/hex"
	"errors"
	"fmt"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
)

const (
	lockSavepoint = "holdfast_lock"
	noTag         = "-"
)

// LockIn locks the names until tx ends, and then runs work. It needs no store, since the database itself holds these
// transaction locks. The database needs the schema of [InstallGuards]. A name has 1 to 1,024 bytes of UTF-8, and a
// transaction may lock it again. Read what the locks protect only after you have them.
//
// LockIn returns the work's error, and leaves the commit or the rollback to the caller. If the work returns nil, LockIn
// proves that the transaction still has its locks. So the work must neither commit, nor roll back, nor ignore an error
// that ends the transaction, nor leave rows unread. Without that proof, LockIn rolls tx back and returns
// [ErrTransaction], or [ErrRetry] after a conflict, or [ErrUnreachable] if the server has not answered. Inside
// [Transact], that error may come from Transact instead.
//
// The work may be nil, but a protected table on MySQL accepts writes only while the work runs. Outside Transact, it
// also needs a ctx that cannot be cancelled: begin the transaction and call LockIn with [context.WithoutCancel], and
// give the request's context to the statements. After a cancellation, database/sql would return the connection to its
// pool before LockIn can end the permission to write. If the transaction ends during the work all the same, the server
// closes the connection.
//
// The options are [Wait], by default 10 s, [Shared] and [TakeOverThrough]. If the wait ends first, LockIn returns
// [ErrBusy], and the transaction can go on. A deadlock, or a snapshot that has missed a holder, gives [ErrRetry], which
// [Retries] covers inside Transact. A transaction that has ended, or a missing routine or right, gives
// [ErrTransaction]. After any failure to lock except ErrBusy and [ErrInvalid] for an argument, LockIn has rolled tx
// back, so its Commit fails.
func LockIn(ctx context.Context, tx Tx, names []string, work func() error, options ...Option) error {
	l, err := newTransactionLock(tx, names, options)
	if err != nil {
		return err
	}
	if tx.mysql {
		defer tx.sweepSometimes(ctx, l.pool, len(l.digests)+len(l.shared))
		return l.runOnMySQL(ctx, work)
	}
	return l.runOnPostgres(ctx, work)
}

// A transactionLock has the checked arguments of LockIn.
type transactionLock struct {
	tx      Tx
	names   []string
	digests []string
	shared  []string // the digests of the shared names
	limit   *waitLimit
	pool    *sql.DB // of TakeOverThrough, or nil
}

func newTransactionLock(tx Tx, names []string, options []Option) (transactionLock, error) {
	req := newRequest("", nil, options)
	allowed := request{Wait: req.Wait, TakeOverThrough: req.TakeOverThrough, SharedNames: req.SharedNames}
	if !reflect.DeepEqual(req, allowed) {
		return transactionLock{}, fail("HF_EINVALID", "LockIn has only the options Wait, Shared and TakeOverThrough")
	}
	all := slices.Concat(names, req.SharedNames)
	if len(all) == 0 {
		return transactionLock{}, fail("HF_EINVALID", "LockIn needs at least one name")
	}
	if err := checkNames(all); err != nil {
		return transactionLock{}, err
	}
	if err := checkUnreserved(all...); err != nil {
		return transactionLock{}, err
	}
	limit := newWaitLimit(req.Wait)
	return transactionLock{tx, all, digestsOf(names), digestsOf(req.SharedNames), limit, req.TakeOverThrough}, tx.check()
}

// digestsOf returns the keys of the names' rows, in the order in which every client locks them.
func digestsOf(names []string) (digests []string) {
	for _, name := range names {
		sum := sha256.Sum256([]byte(name))
		digests = append(digests, hex.EncodeToString(sum[:16]))
	}
	slices.Sort(digests)
	return slices.Compact(digests)
}

// list returns all names as the routines take them, in a form that no charset can change.
func (l transactionLock) list() string { return strings.Join(slices.Concat(l.digests, l.shared), ",") }

// beginning returns the call of the routine that takes the locks, up to the end of its names.
func (l transactionLock) beginning(tag string) string {
	if len(l.shared) == 0 {
		return fmt.Sprintf("holdfast_begin_work('%s', '%s'", tag, l.list())
	}
	exclusive, shared := orNone(strings.Join(l.digests, ",")), strings.Join(l.shared, ",")
	return fmt.Sprintf("holdfast_begin_shared('%s', '%s', '%s'", tag, exclusive, shared)
}

func newTag() string { return fmt.Sprintf("%016x%016x", rand.Uint64(), rand.Uint64()) }

// countWait runs the step that takes the locks, and counts its time as a wait.
func (l transactionLock) countWait(ctx context.Context, take func() error) error {
	wait, outcome := meterIn(ctx).beginWait(l.names), acquiresFailed
	defer func() { wait.end(outcome) }() // a library's hook may panic
	err := take()
	outcome = outcomeOfWait(err)
	return err
}

func (l transactionLock) runOnPostgres(ctx context.Context, work func() error) error {
	wait := l.limit.inDatabase()
	if work == nil || l.tx.enclosing() != nil { // Transact has its own proof
		call := fmt.Sprintf("holdfast_lock('#holdfast-digests:%s'", l.list())
		if len(l.shared) > 0 {
			call = l.beginning(noTag)
		}
		err := l.takeOnPostgres(ctx, fmt.Sprintf("%s, %d)", call, wait))
		if err != nil || work == nil {
			return err
		}
		return work()
	}
	tag := newTag()
	if err := l.takeOnPostgres(ctx, fmt.Sprintf("%s, %d)", l.beginning(tag), wait)); err != nil {
		return err
	}
	if err := work(); err != nil {
		return err
	}
	return l.endWork(ctx, fmt.Sprintf("SELECT holdfast_end_work('%s')", tag))
}

// takeOnPostgres uses a savepoint, because a timeout would otherwise fail the whole transaction.
func (l transactionLock) takeOnPostgres(ctx context.Context, routine string) error {
	const statements = "SAVEPOINT %[1]s; SELECT %[2]s; RELEASE SAVEPOINT %[1]s"
	err := l.countWait(ctx, func() error { return l.tx.exec(ctx, fmt.Sprintf(statements, lockSavepoint, routine)) })
	if errors.Is(err, ErrBusy) {
		if failure := l.tx.undo(ctx, lockSavepoint); failure != nil {
			err = fail(codeOfLoss(failure), "the wait has timed out, and the transaction has ended: %w", withoutCode(failure))
		}
	}
	return l.failWith(ctx, err)
}

// endWork sends the call of holdfast_end_work, even after ctx has ended. After an error, it has rolled back.
func (l transactionLock) endWork(ctx context.Context, call string) error {
	patient, cancel := patiently(ctx)
	defer cancel()
	err := l.tx.exec(patient, call)
	if err == nil {
		return nil
	}
	code, advice := codeOfLoss(err), "the work of LockIn must neither commit, nor roll back, nor ignore an error"
	switch {
	case patient.Err() != nil:
		code, advice = "HF_EUNREACHABLE", fmt.Sprintf("the server has not answered within %v", databaseWait)
	case wasPgxClosed(err):
		code, advice = "HF_ETRANSACTION", "the work has closed the connection, or has ignored its failure"
	case code == "HF_EUNREACHABLE":
		advice = "the connection has broken, or the work has left rows unread; " + endedNote
	case code == "HF_RETRY":
		advice = "begin again"
	case isMissingOrDenied(err):
		advice = "if the work switches to another database, it must switch back before it returns"
	}
	_ = l.tx.rollback()
	if ctx.Err() != nil {
		return ctx.Err()
	}
	const lost = "the transaction that locks %s has ended or failed: %w; %s"
	return fail(code, lost, listNames(l.names), withoutCode(err), advice)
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
	switch known, isKnown := errors.AsType[*Error](err); {
	case isKnown:
		return meterIn(ctx).countRefusal(fail(known.Code, "%s: %w", failure, known.cause))
	case ctx.Err() != nil && !errors.Is(err, ctx.Err()):
		return fmt.Errorf("holdfast: %s: %w: %w", failure, ctx.Err(), err)
	case isTxDone(err):
		return fail("HF_ETRANSACTION", "%s: %w; pass a transaction that is open", failure, err)
	}
	return fmt.Errorf("holdfast: %s: %w", failure, err)
}
