// SPDX-License-Identifier: MIT

package holdfast

import (
	"context"
	"database/sql"
	"fmt"
	"sync"
)

// An enclosing is what a LockIn knows about the Transact in whose work it runs.
type enclosing struct {
	identity any            // of its transaction, as a Tx has it, unless the adapter hides that
	mysql    *mysqlRoutines // nil on PostgreSQL
	blocked  sync.Map       // has as its keys each *holderWatch whose wait has timed out without a known pool
}

type enclosingKey struct{}

func enclosingOf(ctx context.Context) *enclosing {
	if run := runOf(ctx); run == nil || run.hasEnded.Load() {
		return nil
	}
	outer, _ := ctx.Value(enclosingKey{}).(*enclosing)
	return outer
}

// enclose returns the context for the work.
func (t *transaction[T]) enclose(ctx context.Context) context.Context {
	t.outer = &enclosing{identity: t.tx}
	t.outer.mysql, _ = t.routines.(*mysqlRoutines)
	if reserved, ok := t.session.(*reservedSession); ok {
		t.outer.identity = reserved.tx
	}
	if ofSqlx, ok := fieldAs[*sql.Tx](t.outer.identity, "Tx"); ok {
		t.outer.identity = ofSqlx
	}
	return context.WithValue(ctx, enclosingKey{}, t.outer)
}

// hasBegun reports whether tx is known to be the transaction of this Transact, which may be nil.
func (e *enclosing) hasBegun(tx Tx) bool { return e != nil && e.identity == tx.identity }

// revokesIn reports whether this Transact, which may be nil, ends the permissions on the connection of tx.
func (e *enclosing) revokesIn(ctx context.Context, tx Tx) (bool, error) {
	if e == nil || e.mysql == nil {
		return false, nil
	}
	if e.hasBegun(tx) {
		return true, nil
	}
	isSame, err := txSender{tx}.Query(ctx, fmt.Sprintf("SELECT LEFT(@holdfast_passed, 32) = '%s'", e.mysql.nonce))
	return isSame == "1", err
}

// lookBeforeRollback uses the transaction's own connection, because its pool may be full of other waiters.
func (t *transaction[T]) lookBeforeRollback(ctx context.Context) {
	t.outer.blocked.Range(func(watch, _ any) bool {
		if watch.(*holderWatch).look(ctx, t.session) == nil {
			t.outer.blocked.Delete(watch)
		}
		return true
	})
}

// lookAfterEnd is for a transaction that has committed, or has lost its connection.
func (t *transaction[T]) lookAfterEnd(ctx context.Context) {
	t.outer.blocked.Range(func(watch, _ any) bool {
		patient, cancel := patiently(ctx)
		defer cancel()
		w := watch.(*holderWatch)
		w.warnOfFailure(t.askInNewTransaction(patient, w.look))
		return true
	})
}
