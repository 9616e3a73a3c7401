// SPDX-License-Identifier: MIT

package holdfast

import (
	"context"
	"errors"
	"reflect"
	"sync"
)

const onceSavepoint = "holdfast_once"

var inOnce sync.Map // has the identity of each transaction in which a OnceIn runs

// A onceRun is one call of OnceIn.
type onceRun struct {
	tx           Tx
	terms        markTerms
	hasSavepoint bool // MariaDB refuses one after a read of an Aria table
	mayHaveMark  bool
}

// OnceIn is for an open transaction. It runs work in tx, unless an earlier run of this key has committed, and returns
// the result of that one run. It needs no store, since its mark is a row in tx. The work counts as done when the caller
// commits, and by default for ever. A key has 1 to 2,048 bytes. A result that another language has stored as JSON is
// returned as its JSON text.
//
// Where you can begin the transaction yourself, prefer [Transact] with a [Key], which also checks the commit.
//
// If work fails, its statements are rolled back, its error is returned, and the transaction can go on. But a deadlock
// on MySQL, a broken connection, or a commit or rollback in the work ends the whole transaction. So does any failure
// on MariaDB after a read of an Aria table, which rules savepoints out. OnceIn then wraps the error in [ErrRetry],
// [ErrUnreachable] or [ErrTransaction], and rolls tx back, so that its Commit fails.
//
// If ctx has ended when the work returns, the work counts as failed even if it returns nil.
//
// The options are [Keep], [Request] and [Wait]. If another transaction is running the same key, OnceIn waits for it, by
// default for at most 10 s, and then returns [ErrBusy]. A key that was done for another request gives [ErrMismatch].
func OnceIn(ctx context.Context, tx Tx, key string, work func() ([]byte, error), options ...Option) ([]byte, error) {
	req := newRequest("", nil, append([]Option{KeepForever()}, options...))
	allowed := request{Keep: req.Keep, hasKeep: true, Digest: req.Digest, Wait: req.Wait}
	if !reflect.DeepEqual(req, allowed) || req.Keep < millis(leastKeep) {
		return nil, fail("HF_EINVALID", "OnceIn has only the options Keep, of at least 100 ms, Request and Wait")
	}
	if err := checkKey(key); err != nil {
		return nil, err
	}
	if err := tx.check(); err != nil {
		return nil, err
	}
	if _, busy := inOnce.LoadOrStore(tx.identity, true); busy {
		return nil, fail("HF_ETRANSACTION", "a transaction can run only one OnceIn at a time")
	}
	defer inOnce.Delete(tx.identity)
	run := &onceRun{tx: tx, terms: markTerms{req.Digest, int64(req.Keep), newWaitLimit(req.Wait)}}
	result, err := run.inSavepoint(ctx, func() ([]byte, error) { return run.markAndWork(ctx, key, work) })
	tx.sweepSometimes(ctx, nil, 1+len(result)/bytesPerRow)
	return result, err
}

// inSavepoint undoes the statements of step if it fails or panics.
func (r *onceRun) inSavepoint(ctx context.Context, step func() ([]byte, error)) (result []byte, err error) {
	const noSavepoints = "Error 1178"
	err = r.tx.exec(ctx, "SAVEPOINT "+onceSavepoint)
	if err != nil && serverCode(err) != noSavepoints {
		return nil, err
	}
	r.hasSavepoint = err == nil
	isKept := false
	defer func() {
		if isKept {
			return
		}
		if failure := r.undo(ctx); failure != nil && err != nil {
			err = errTransactionLost(err, failure)
		}
	}()
	result, err = step()
	if err == nil && r.hasSavepoint {
		err = r.tx.exec(ctx, "RELEASE SAVEPOINT "+onceSavepoint)
	}
	isKept = err == nil
	return result, err
}

var errNoSavepoint = errors.New("MariaDB sets no savepoint after a read of an Aria table")

// undo returns an error if it has had to roll the whole transaction back.
func (r *onceRun) undo(ctx context.Context) error {
	switch {
	case r.hasSavepoint:
		return r.tx.undo(ctx, onceSavepoint)
	case r.mayHaveMark:
		_ = r.tx.rollback()
		return errNoSavepoint
	}
	return nil
}

func errTransactionLost(cause, errOfUndo error) error {
	code, advice := codeOfLoss(cause), "so begin again"
	switch {
	case code != "HF_ETRANSACTION":
	case errOfUndo == errNoSavepoint:
		advice = "because " + errOfUndo.Error()
	case isLostConnection(errOfUndo):
		code = "HF_EUNREACHABLE"
	default:
		advice = "and some of its writes may have committed"
	}
	return fail(code, "the whole transaction has ended, not only this OnceIn, %s: %w", advice, cause)
}

func (r *onceRun) markAndWork(ctx context.Context, key string, work func() ([]byte, error)) ([]byte, error) {
	name, garbled, err := r.tx.markNames(ctx, key)
	if err == nil && garbled != "" && !r.hasSavepoint {
		name, err = r.tx.storedOrNew(ctx, garbled, name)
		garbled = ""
	}
	if err != nil {
		return nil, err
	}
	m := &mark{tx: r.tx, markTerms: r.terms}
	defer m.abandon(ctx)
	out, err := m.open(ctx, name)
	r.mayHaveMark = !out.wasDone && !errors.Is(err, ErrBusy) && !errors.Is(err, ErrMismatch)
	if err == nil && !out.wasDone && garbled != "" {
		out, err = r.tx.readGarbled(ctx, garbled, r.terms)
	}
	if err != nil {
		return nil, meterIn(ctx).countRefusal(err)
	}
	if out.wasDone {
		meterIn(ctx).count(transactionsRepeated)
		return decodeResult(out.stored)
	}
	var result []byte
	err = callWork(func() (err error) {
		result, err = work()
		return err
	})
	if err == nil {
		err = m.close(ctx, encodeForDatabase(result))
	}
	if err != nil {
		return nil, err
	}
	return result, nil
}
