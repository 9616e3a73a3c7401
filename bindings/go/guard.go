// SPDX-License-Identifier: MIT

package holdfast

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"reflect"
	"regexp"
	"slices"
	"sync"
	"time"
)

const databaseWait = 10 * time.Second

var inOnce sync.Map // of transactions

// Guard makes the database refuse earlier holders of this lock. Call it before the transaction reads what the lock
// protects, and unlock after the commit. It waits at most 10 s for an earlier holder's transaction.
//
// After an error, such as [ErrStale], it has rolled the transaction back.
func (g *Grant) Guard(ctx context.Context, tx Tx) (err error) {
	query, stamps := "SELECT holdfast_join('%s', %d)", g.Stamps()
	if tx.mysql {
		query = "CALL holdfast_join('%s', %d)"
	}
	if len(stamps) == 0 {
		err = fail("HF_EUNSUPPORTED", "readers, semaphores and grants without a fence cannot be guarded")
	}
	slices.Sort(stamps)
	for i := 0; i < len(stamps) && err == nil; i++ {
		err = tx.exec(ctx, fmt.Sprintf(query, stamps[i], databaseWait.Milliseconds()))
	}
	if err != nil {
		_ = tx.rollback()
	}
	g.guarded.Store(err == nil)
	return err
}

// OnceIn runs work in the transaction, unless an earlier run of this key has committed, and returns the result of
// that one run. It needs no store, since a row commits with the work. The work is done only once the caller commits.
//
// If work fails, its statements are rolled back. The options are [Keep], [Request] and [Wait] (by default 10 s).
func OnceIn(ctx context.Context, tx Tx, key string, work func() ([]byte, error), options ...Option) ([]byte, error) {
	req := newRequest("", nil, append([]Option{Keep(24 * time.Hour), Wait(databaseWait)}, options...))
	if !reflect.DeepEqual(req, request{Keep: req.Keep, Request: req.Request, Wait: req.Wait}) || req.Keep < 100 {
		return nil, fail("HF_EINVALID", "OnceIn has only the options Keep, of at least 100 ms, Request and Wait")
	}
	if _, busy := inOnce.LoadOrStore(tx.identity, true); busy {
		return nil, fail("HF_ETRANSACTION", "a transaction can run only one OnceIn at a time")
	}
	defer inOnce.Delete(tx.identity)
	savepoint, kept := "holdfast_once", false
	if err := tx.exec(ctx, "SAVEPOINT "+savepoint); err != nil {
		return nil, err
	}
	defer func() {
		if !kept {
			tx.undo(ctx, savepoint)
		}
	}()
	result, err := tx.runOnce(ctx, key, work, req)
	if err == nil {
		err = tx.exec(ctx, "RELEASE SAVEPOINT "+savepoint)
	}
	kept = err == nil
	return result, err
}

func (tx Tx) runOnce(ctx context.Context, key string, work func() ([]byte, error), req request) ([]byte, error) {
	try, complete := "SELECT state, result FROM holdfast_try_once($1, $2, $3, $4)", "SELECT holdfast_complete($1, $2)"
	if tx.mysql {
		try, complete = "CALL holdfast_try_once(?, ?, ?, ?)", "CALL holdfast_complete(?, ?)"
	}
	var state, stored []byte
	err := tx.queryRow(ctx, try, key, digest(req.Request), int64(req.Keep), int64(*req.Wait)).Scan(&state, &stored)
	switch {
	case err != nil:
		return nil, translate(err)
	case string(state) == "done" && len(stored) == 0:
		return nil, fail("HF_ETRANSACTION", "%q has a mark but no result; its work may have committed halfway", key)
	case string(state) == "done":
		return decodeResult(stored)
	case string(state) != "run":
		return nil, fail("HF_MISMATCH", "%q was done for another request; use a new key", key)
	}
	result, err := work()
	if err != nil {
		return nil, err
	}
	if stored = encodeResult(result); len(stored) == 0 {
		stored = []byte(resultTag + "bytes\n")
	}
	return result, tx.exec(ctx, complete, key, stored)
}

func digest(request *string) string {
	if request == nil {
		return ""
	}
	body, _ := hex.DecodeString(*request)
	return fmt.Sprintf("%x", sha256.Sum256(body))
}

var refusals = []struct{ pattern, code, remedy string }{
	{`holdfast LK00[125]`, "HF_STALE", ""},
	{`^(40001|40P01|Error (1213|1020|31008))`, "HF_RETRY", "; roll back and repeat the transaction"},
	{`^(55P03|Error 1205)`, "HF_BUSY", "; another transaction uses this name, and is slow or frozen"},
	{`LK004|no open mark|^25P0|^3B001|SAVEPOINT holdfast_`, "HF_ETRANSACTION", "; the transaction has ended or failed"},
	{`^(42601|Error 1064)`, "HF_EINVALID", "; the adapter, Postgres or MySQL, must be that of the database"},
	{`^(42883|Error 1305)`, "HF_ETRANSACTION", "; apply the output of 'holdfast schema --guards' to this database"},
}

func translate(err error) error {
	if err == nil {
		return nil
	}
	text := err.Error()
	if state := (interface{ SQLState() string })(nil); errors.As(err, &state) {
		text = state.SQLState() + text
	}
	for _, refusal := range refusals {
		if regexp.MustCompile(refusal.pattern).MatchString(text) {
			return fail(refusal.code, "%w%s", err, refusal.remedy)
		}
	}
	return err
}
