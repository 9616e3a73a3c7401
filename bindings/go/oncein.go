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

var inOnce sync.Map // of transactions

// OnceIn runs work in the transaction, unless an earlier run of this key has committed, and returns the result of
// that one run. It needs no store, since its mark is a row in tx. The work counts as done when the caller commits.
// A key has 1 to 2,048 bytes. A result that another language has stored as JSON is returned as its JSON text.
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
	if _, busy := inOnce.LoadOrStore(tx.identity, true); busy {
		return nil, fail("HF_ETRANSACTION", "a transaction can run only one OnceIn at a time")
	}
	defer inOnce.Delete(tx.identity)
	return tx.inSavepoint(ctx, func() ([]byte, error) { return tx.runOnce(ctx, key, work, req) })
}

// inSavepoint undoes the statements of step if it fails or panics.
func (tx Tx) inSavepoint(ctx context.Context, step func() ([]byte, error)) (result []byte, err error) {
	if err := tx.exec(ctx, "SAVEPOINT "+onceSavepoint); err != nil {
		return nil, err
	}
	isKept := false
	defer func() {
		if !isKept && !tx.undo(ctx, onceSavepoint) && err != nil {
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
	code := "HF_ETRANSACTION"
	if isConflict(cause) {
		code = "HF_RETRY"
	}
	return fail(code, "the whole transaction has ended, not only this OnceIn, so begin again: %w", cause)
}

func (tx Tx) runOnce(ctx context.Context, key string, work func() ([]byte, error), req request) ([]byte, error) {
	names, err := tx.markNames(ctx, key)
	if err != nil {
		return nil, err
	}
	out, err := tx.openMarks(ctx, key, names, req)
	if err != nil {
		return nil, err
	}
	if out.wasDone {
		return decodeResult(out.stored)
	}
	var result []byte
	err = callWork(func() (err error) {
		result, err = work()
		return err
	})
	if err != nil {
		return nil, err
	}
	for _, name := range names {
		if err := tx.completeMark(ctx, name, encodeForDatabase(result)); err != nil {
			return result, err
		}
	}
	return result, nil
}

// openMarks opens the mark of each name. If one is done, the key is done, and none stays open.
func (tx Tx) openMarks(ctx context.Context, key string, names []string, req request) (outcome, error) {
	for opened, name := range names {
		out, err := tx.openMark(ctx, key, name, req)
		if out.wasDone && opened > 0 {
			err = tx.exec(ctx, "ROLLBACK TO SAVEPOINT "+onceSavepoint)
		}
		if err != nil || out.wasDone {
			return out, err
		}
	}
	return outcome{}, nil
}

// openMark sends the name in hexadecimal, so that the connection's charset cannot change it.
func (tx Tx) openMark(ctx context.Context, key, name string, req request) (outcome, error) {
	query := "SELECT state, result FROM holdfast_try_once(" + postgresName + ", $2, $3, $4)"
	args := []any{hex.EncodeToString([]byte(name)), digest(req.Request), int64(req.Keep), int64(*req.Wait)}
	if tx.mysql {
		query = fmt.Sprintf("CALL holdfast_try_once(CONVERT(X'%s' USING utf8mb4), '%s', %d, %d)", args...)
		args = nil
	}
	var state, stored []byte
	if err := tx.queryRow(ctx, query, args...).Scan(&state, &stored); err != nil {
		return outcome{}, translate(err)
	}
	switch string(state) {
	case "run":
		return outcome{}, nil
	case "mismatch":
		return outcome{}, errMismatch(key)
	case "done":
		if len(stored) == 0 {
			return outcome{}, errNoResult(key)
		}
		return outcome{stored: stored, wasDone: true}, nil
	}
	return outcome{}, errUnknownAnswer(string(state))
}

func (tx Tx) completeMark(ctx context.Context, name string, stored []byte) error {
	if !tx.mysql {
		return tx.exec(ctx, "SELECT holdfast_complete("+postgresName+", $2)", hex.EncodeToString([]byte(name)), stored)
	}
	return tx.completeMySQLMark(ctx, name, stored)
}

// completeMySQLMark sends the result in hexadecimal, because the server may convert a parameter as if it were text.
// A large result might then exceed max_allowed_packet, so it is a parameter after all, and its digest is checked first.
func (tx Tx) completeMySQLMark(ctx context.Context, name string, stored []byte) error {
	const largestInHex = 256 << 10
	call := fmt.Sprintf("CALL holdfast_complete(CONVERT(X'%x' USING utf8mb4), ", name)
	if len(stored) <= largestInHex {
		return tx.exec(ctx, fmt.Sprintf("%sX'%x')", call, stored))
	}
	var arrived string
	if err := tx.queryRow(ctx, "SELECT SHA2(?, 256)", stored).Scan(&arrived); err != nil {
		return translate(err)
	}
	if arrived != fmt.Sprintf("%x", sha256.Sum256(stored)) {
		return fail("HF_EINVALID", "the connection would change this large result; "+
			"give character_set_client and character_set_connection the same value")
	}
	return tx.exec(ctx, call+"?)", stored)
}

func digest(request *string) string {
	if request == nil {
		return ""
	}
	body, _ := hex.DecodeString(*request)
	return fmt.Sprintf("%x", sha256.Sum256(body))
}
