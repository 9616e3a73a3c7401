// SPDX-License-Identifier: MIT

package holdfast

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"reflect"
	"sync"
)

const onceSavepoint = "holdfast_once"

var inOnce sync.Map // from a transaction to its *onceRun

// A onceRun has the permissions that LockIn has left in the work of OnceIn. Undoing that work can free their locks.
type onceRun struct{ permissions []*permission }

func leaveWithOnce(p *permission) {
	if once, ok := inOnce.Load(p.tx.identity); ok && p.permits {
		run := once.(*onceRun)
		run.permissions = append(run.permissions, p)
	}
}

func (r *onceRun) undo(ctx context.Context, tx Tx) bool {
	for _, p := range r.permissions {
		if p.leave(ctx, false) != nil {
			return false
		}
	}
	return tx.undo(ctx, onceSavepoint)
}

// OnceIn is for an open transaction. It runs work in tx, unless an earlier run of this key has committed, and returns
// the result of that one run. It needs no store, since its mark is a row in tx. The work counts as done when the caller
// commits. A key has 1 to 2,048 bytes. A result that another language has stored as JSON is returned as its JSON text.
// Where you can begin the transaction yourself, prefer [Transact] with a [Key], which also checks the commit.
//
// If work fails, its statements are rolled back, its error is returned, and the transaction can go on. But a deadlock
// on MySQL, a broken connection, or a commit or rollback in the work ends the whole transaction. OnceIn then wraps
// the error in [ErrRetry] or [ErrTransaction], and rolls tx back, so that its Commit fails.
//
// If ctx has ended when the work returns, the work counts as failed even if it returns nil.
//
// The options are [Keep], [Request] and [Wait]. If another transaction is running the same key, OnceIn waits for it, by
// default for at most 10 s, and then returns [ErrBusy]. A key that was done for another request gives [ErrMismatch].
func OnceIn(ctx context.Context, tx Tx, key string, work func() ([]byte, error), options ...Option) ([]byte, error) {
	req := newRequest("", nil, append([]Option{Keep(defaultKeep), Wait(databaseWait)}, options...))
	allowed := request{Keep: req.Keep, hasKeep: true, Request: req.Request, Wait: req.Wait}
	if !reflect.DeepEqual(req, allowed) || req.Keep < millis(leastKeep) {
		return nil, fail("HF_EINVALID", "OnceIn has only the options Keep, of at least 100 ms, Request and Wait")
	}
	if err := checkKey(key); err != nil {
		return nil, err
	}
	if err := tx.check(); err != nil {
		return nil, err
	}
	run := new(onceRun)
	if _, busy := inOnce.LoadOrStore(tx.identity, run); busy {
		return nil, fail("HF_ETRANSACTION", "a transaction can run only one OnceIn at a time")
	}
	defer inOnce.Delete(tx.identity)
	return tx.inSavepoint(ctx, run, func() ([]byte, error) { return tx.runOnce(ctx, key, work, req) })
}

// inSavepoint undoes the statements of step if it fails or panics.
func (tx Tx) inSavepoint(ctx context.Context, run *onceRun, step func() ([]byte, error)) (result []byte, err error) {
	if err := tx.exec(ctx, "SAVEPOINT "+onceSavepoint); err != nil {
		return nil, err
	}
	isKept := false
	defer func() {
		if !isKept && !run.undo(ctx, tx) && err != nil {
			err = errTransactionLost(err)
		}
	}()
	result, err = step()
	if err == nil {
		err = tx.exec(ctx, "RELEASE SAVEPOINT "+onceSavepoint)
	}
	isKept = err == nil
	return result, err
}

func errTransactionLost(cause error) error {
	code, advice := "HF_ETRANSACTION", "so begin again"
	if isConflict(cause) {
		code = "HF_RETRY"
	} else if !isLostConnection(cause) {
		advice = "and some of its writes may have committed"
	}
	return fail(code, "the whole transaction has ended, not only this OnceIn, %s: %w", advice, cause)
}

func (tx Tx) runOnce(ctx context.Context, key string, work func() ([]byte, error), req request) ([]byte, error) {
	name, garbled, err := tx.markNames(ctx, key)
	if err != nil {
		return nil, err
	}
	m := &mark{tx: tx, req: req}
	defer m.abandon(ctx)
	out, err := m.open(ctx, name)
	if err == nil && !out.wasDone && garbled != "" {
		out, err = tx.readGarbled(ctx, garbled, req)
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

func digest(request *string) string {
	if request == nil {
		return ""
	}
	body, _ := hex.DecodeString(*request)
	return fmt.Sprintf("%x", sha256.Sum256(body))
}
