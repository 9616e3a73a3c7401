// SPDX-License-Identifier: MIT

package holdfast

import (
	"context"
	"database/sql"
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"
)

// A sweep prunes some expired rows on MySQL, outside a transaction. Its work follows the rows that calls have added.
const (
	rowsPerSweep = 64
	bytesPerRow  = 4096
)

// drawSweep returns the rows that a call must sweep for. Most small calls get 0, and the others make up for them.
func drawSweep(rows int) int64 {
	if rand.N(rowsPerSweep) >= rows {
		return 0
	}
	return int64(max(rows, rowsPerSweep))
}

// sweep rolls back whatever transaction the connection has. After a failure, a later call prunes these rows.
func sweep(ctx context.Context, server sender, rows int64) {
	if rows == 0 {
		return
	}
	ctx, cancel := patiently(ctx)
	defer cancel()
	if server.Exec(ctx, "ROLLBACK AND NO CHAIN NO RELEASE") == nil {
		_ = server.Exec(ctx, fmt.Sprintf("CALL holdfast_sweep_for(%d)", rows))
	}
}

// hasSwept is false until the first sweep, for which the call waits. A program that exits after one call would
// otherwise never prune.
var hasSwept atomic.Bool

// queuedSweeps has the rows of the sweep that waits for a connection of each pool.
var queuedSweeps = sweepQueue{rows: map[*sql.DB]int64{}}

type sweepQueue struct {
	mutex sync.Mutex
	rows  map[*sql.DB]int64
}

// add returns whether the pool had no sweep yet.
func (q *sweepQueue) add(pool *sql.DB, rows int64) bool {
	q.mutex.Lock()
	defer q.mutex.Unlock()
	q.rows[pool] += rows
	return q.rows[pool] == rows
}

func (q *sweepQueue) take(pool *sql.DB) int64 {
	q.mutex.Lock()
	defer q.mutex.Unlock()
	defer delete(q.rows, pool)
	return q.rows[pool]
}

// sweepThrough sweeps in the background.
func sweepThrough(ctx context.Context, pool *sql.DB, rows int64) {
	const firstPatience = 50 * time.Millisecond // the pool may be full
	if rows == 0 || !queuedSweeps.add(pool, rows) {
		return
	}
	done := make(chan struct{})
	go func() {
		defer close(done)
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), longestQueue)
		defer cancel()
		conn, err := pool.Conn(ctx)
		if rows := queuedSweeps.take(pool); err == nil {
			defer conn.Close()
			sweep(ctx, sqlSender{target: conn}, rows)
		}
	}()
	if !hasSwept.Swap(true) {
		select {
		case <-done:
		case <-time.After(firstPatience):
		}
	}
}

// sweepSometimes is for a call in the application's transaction. Inside Transact, it leaves the sweep to that.
func (tx Tx) sweepSometimes(ctx context.Context, given *sql.DB, rows int) {
	if !tx.mysql {
		return
	}
	owed := drawSweep(rows)
	if owed == 0 {
		return
	}
	if outer, ok := tx.enclosing().(*mysqlRoutines); ok {
		outer.owed.Add(owed)
	} else if pool := tx.knownPool(given); pool != nil {
		sweepThrough(ctx, pool, owed)
	}
}
