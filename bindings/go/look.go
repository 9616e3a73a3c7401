// SPDX-License-Identifier: MIT

package holdfast

import (
	"context"
	"database/sql"
	"errors"
	"strings"
	"sync"
	"time"
)

// A look ends the silent holders of some names on MySQL, which shows them only outside a transaction.
type look struct {
	list  string // stamps or digests, separated by commas
	names []string
	meter *meter
}

// run rolls back whatever transaction the connection has. It is not cut short by the end of ctx, and logs its failure.
func (k look) run(ctx context.Context, server sender) (hasEnded bool, err error) {
	ctx, cancel := patiently(ctx)
	defer cancel()
	var ended string
	err = server.Exec(ctx, "ROLLBACK AND NO CHAIN NO RELEASE")
	if err == nil {
		err = server.Exec(ctx, "CALL holdfast_end_silent('"+k.list+"')")
	}
	if err == nil {
		ended, err = server.Query(ctx, "SELECT COALESCE(@holdfast_ended, '') AS v")
	}
	k.meter.reportTakeOver(ctx, k.names, ended)
	k.warnOfFailure(ctx, err)
	return ended != "", err
}

func (k look) warnOfFailure(ctx context.Context, err error) {
	if err == nil {
		return
	}
	if _, hasRemedy := err.(*Error); !hasRemedy {
		err = translate(err)
	}
	failedTakeOverLog.warn(ctx, "holdfast: take-over has failed: "+withoutCode(err).Error(), namesAttr(k.names))
}

// A queuedLook waits for a connection of a pool, as any other request does.
type queuedLook struct {
	done     chan struct{}
	hasEnded bool
}

type lookKey struct {
	pool *sql.DB
	list string
}

const longestQueue = time.Minute // a later call queues again

var queuedLooks sync.Map // from a lookKey to its *queuedLook

// queueIn starts the look in the background, unless the same one is under way.
func (k look) queueIn(ctx context.Context, pool *sql.DB) *queuedLook {
	key, queued := lookKey{pool, k.list}, &queuedLook{done: make(chan struct{})}
	if earlier, ok := queuedLooks.LoadOrStore(key, queued); ok {
		return earlier.(*queuedLook)
	}
	go func() {
		defer close(queued.done)
		defer queuedLooks.Delete(key)
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), longestQueue)
		defer cancel()
		conn, err := pool.Conn(ctx)
		if err != nil {
			k.warnOfFailure(ctx, err)
			return
		}
		defer conn.Close()
		queued.hasEnded, _ = k.run(ctx, sqlSender{target: conn})
	}()
	return queued
}

// endsHolderSoon waits only briefly, because the waiters themselves may have filled the pool.
func (q *queuedLook) endsHolderSoon(ctx context.Context) bool {
	brief, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	select {
	case <-q.done:
		return q.hasEnded
	case <-brief.Done():
		return false
	}
}

// withTakeOver looks for a silent holder after a wait in vain.
func (l transactionLock) withTakeOver(ctx context.Context, wait func(ms int64) error) error {
	began, limit := time.Now(), l.limit.inDatabase()
	err := wait(limit)
	if err == nil {
		return nil
	}
	k, waited := look{l.list(), l.names, meterIn(ctx)}, time.Since(began)
	switch {
	case refusalCode(err) == "LK008" && waited.Milliseconds() >= limit: // the server has rolled back
		_, _ = k.run(ctx, txSender{l.tx})
	case asksToEndSilent(err):
		if l.pool != nil && k.queueIn(ctx, l.pool).endsHolderSoon(ctx) {
			l.limit.allowForTakeOver()
			return wait(l.limit.inDatabase())
		}
		return fail("HF_BUSY", "%w; %s", withoutCode(err), l.lookLater(ctx, k))
	case errors.Is(err, context.DeadlineExceeded), ctx.Err() != nil && waited >= shortestSilence:
		if pool := l.tx.knownPool(l.pool); pool != nil { // the driver has closed the waiter's own connection
			k.queueIn(ctx, pool)
		}
	}
	return err
}

// lookLater returns the advice for the caller.
func (l transactionLock) lookLater(ctx context.Context, k look) string {
	if outer, ok := l.tx.enclosing().(*mysqlRoutines); ok {
		outer.looks.Store(k.list, k)
	} else if pool := l.tx.knownPool(l.pool); pool == nil {
		return "for take-over, give LockIn the option TakeOverThrough"
	} else if l.pool == nil {
		k.queueIn(ctx, pool)
	}
	return "LockIn makes that call itself, so try again"
}

// knownPool returns the given pool, or else another one of the transaction's database, or nil.
func (tx Tx) knownPool(given *sql.DB) *sql.DB {
	if given != nil {
		return given
	}
	if outer, ok := tx.enclosing().(*mysqlRoutines); ok && outer.pool != nil {
		return outer.pool
	}
	if tx.pool != nil {
		if pool, err := tx.pool(); err == nil {
			return pool
		}
	}
	return nil
}

// runLooks uses a connection that Transact still has after its transaction, since other waiters may fill the pool.
func (r *mysqlRoutines) runLooks(ctx context.Context, server sender) {
	r.looks.Range(func(_, k any) bool {
		_, err := k.(look).run(ctx, server)
		return err == nil
	})
	if r.sweepsItself {
		sweep(ctx, server, r.owed.Swap(0))
	}
}

// endSilent rolls back, and ends the transactions of earlier holders that are silent, so that the next call passes.
func (tx Tx) endSilent(ctx context.Context, g *Grant, stamps []string) {
	_, _ = look{strings.Join(stamps, ","), g.names, g.agent.meter}.run(ctx, txSender{tx})
}
