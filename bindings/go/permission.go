// SPDX-License-Identifier: MIT

package holdfast

import (
	"context"
	"fmt"
	"log/slog"
	"reflect"
	"strings"
	"sync"
	"sync/atomic"
)

// A permission lets a connection to MySQL write the protected rows of one LockIn. It is an entry in @holdfast_passed,
// which neither a commit nor a rollback resets. holdfast_lock adds no digest that it finds there, so each call can
// remove exactly its own entry, in any order.
type permission struct {
	tx    Tx
	tag   string // begins each entry of this transaction
	entry string
}

var lastPermission atomic.Uint64

func newPermission(tx Tx, digests []string) permission {
	tag := "[-"
	if identity := reflect.ValueOf(tx.identity); identity.Kind() == reflect.Pointer {
		tag = fmt.Sprintf("[%x-", identity.Pointer())
	}
	passed := make([]string, len(digests))
	for i, digest := range digests {
		passed[i] = tx.stampOrDigest(digest)
	}
	return permission{tx, tag, fmt.Sprintf("%s%d,%s]", tag, lastPermission.Add(1), strings.Join(passed, ","))}
}

// give also drops the entries of an earlier transaction, which has ended during its work.
func (p permission) give(ctx context.Context) error {
	const statement = "SELECT CONCAT_WS(_binary'', IF(LEFT(@holdfast_passed, 1) = '[' AND " +
		"LOCATE('%s', @holdfast_passed) = 0, NULL, @holdfast_passed), _binary'%s') INTO @holdfast_passed"
	return p.tx.exec(ctx, fmt.Sprintf(statement, p.tag, p.entry))
}

func (p permission) end(ctx context.Context) error { return p.set(ctx, p.others()) }

// endWithTransact ends the permission now, unless the transaction is that of the enclosing Transact, which ends it.
func (p permission) endWithTransact(ctx context.Context) error {
	outer := enclosingOf(ctx)
	if outer == nil {
		return p.end(ctx)
	}
	if once, ok := inOnce.Load(p.tx.identity); ok {
		run := once.(*onceRun)
		run.permissions = append(run.permissions, p)
	}
	const unlessEnclosed = "IF(LEFT(@holdfast_passed, 32) = '%s', @holdfast_passed, %s)"
	return p.set(ctx, fmt.Sprintf(unlessEnclosed, outer.nonce, p.others()))
}

// others returns SQL for the variable without this entry.
func (p permission) others() string {
	return fmt.Sprintf("NULLIF(REPLACE(@holdfast_passed, _binary'%s', _binary''), _binary'')", p.entry)
}

// set changes the variable even after ctx has ended.
func (p permission) set(ctx context.Context, value string) error {
	patient, cancel := context.WithTimeout(context.WithoutCancel(ctx), databaseWait)
	defer cancel()
	err := p.tx.exec(patient, "SELECT "+value+" INTO @holdfast_passed")
	if err == nil {
		return nil
	}
	_ = p.tx.rollback()
	if ctx.Err() == nil {
		return fail("HF_ETRANSACTION", "the transaction has ended during LockIn; "+
			"its work must neither commit, nor roll back, nor ignore an error: %w", err)
	}
	if isTxDone(err) && enclosingOf(ctx) == nil {
		warnOfLeftPermission()
	}
	return ctx.Err()
}

var warnOfLeftPermission = sync.OnceFunc(func() {
	slog.Warn("holdfast: a transaction was cancelled during LockIn, so its connection may keep the permission to " +
		"write protected rows; if you have protected tables, begin transactions with context.WithoutCancel")
})

// A guarding is the last transaction on MySQL in which a grant has guarded a name.
type guarding struct {
	stamp    string
	identity any
}

var guardings sync.Map // by the name's digest, while the grant lasts

// noteGuard lets a LockIn in this transaction show the stamp to holdfast_lock, which would otherwise make it stale.
func (tx Tx) noteGuard(g *Grant, stamp string) {
	digest := strings.Split(stamp, "-")[1]
	if last, ok := guardings.Swap(digest, guarding{stamp, tx.identity}); ok && last.(guarding).stamp == stamp {
		return
	}
	context.AfterFunc(g.ctx, func() {
		if last, ok := guardings.Load(digest); ok && last.(guarding).stamp == stamp {
			guardings.CompareAndDelete(digest, last)
		}
	})
}

func (tx Tx) stampOrDigest(digest string) string {
	if last, ok := guardings.Load(digest); ok && last.(guarding).identity == tx.identity {
		return last.(guarding).stamp
	}
	return digest
}
