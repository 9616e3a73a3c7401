// SPDX-License-Identifier: MIT

package holdfast

import (
	"context"
	"database/sql"
	"sync"
)

// An enclosing is what a LockIn on MySQL knows about the Transact in whose work it runs.
type enclosing struct {
	nonce   string
	pool    *sql.DB  // nil if the adapter hides it
	blocked sync.Map // has as its keys each *holderWatch whose wait has timed out
}

type enclosingKey struct{}

func enclosingOf(ctx context.Context) *enclosing {
	if run := runOf(ctx); run == nil || run.hasEnded.Load() {
		return nil
	}
	outer, _ := ctx.Value(enclosingKey{}).(*enclosing)
	return outer
}

// enclose returns the context for the work, and a function to call when the transaction has ended. An adapter that
// hides its pool may have only one connection, so take-over cannot use it earlier, nor in the background.
func (t *transaction[T]) enclose(ctx context.Context) (context.Context, func()) {
	r, isMySQL := t.routines.(*mysqlRoutines)
	if !isMySQL {
		return ctx, func() {}
	}
	outer := &enclosing{nonce: r.nonce, pool: r.pool}
	return context.WithValue(ctx, enclosingKey{}, outer), func() {
		outer.blocked.Range(func(watch, _ any) bool {
			patient, cancel := context.WithTimeout(context.WithoutCancel(ctx), databaseWait)
			defer cancel()
			w := watch.(*holderWatch)
			warnOfFailedLook(ctx, w.names, t.askInNewTransaction(patient, w.look))
			return true
		})
	}
}
