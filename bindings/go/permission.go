// SPDX-License-Identifier: MIT

package holdfast

import (
	"context"
	"database/sql"
	"fmt"
	"log/slog"
	"math/rand"
	"strings"
	"sync"
	"time"
)

// A permission is one call of LockIn on MySQL, between holdfast_enter and holdfast_leave. It lets the connection write
// the protected rows of its names. docs/internals/transaction-locks.md has the protocol.
type permission struct {
	transactionLock
	permits bool // otherwise the call only locks
	tag     string
}

func newPermission(l transactionLock, permits bool) *permission {
	tag := "-"
	if permits {
		tag = fmt.Sprintf("%016x%016x", rand.Uint64(), rand.Uint64())
	}
	return &permission{l, permits, tag}
}

func (p *permission) enter(ctx context.Context) error {
	const call = "CALL holdfast_enter('%s', '%s', '%s', %d)"
	stamps := orNone(strings.Join(p.tx.guardedStamps(p.digests), ","))
	return p.tx.exec(ctx, fmt.Sprintf(call, p.tag, strings.Join(p.digests, ","), stamps, p.wait))
}

// leave takes the permission back, even after ctx has ended. After an error, it has rolled the transaction back.
func (p *permission) leave(ctx context.Context, proves bool) error {
	err := p.sendLeave(ctx, proves)
	if err == nil {
		return nil
	}
	_ = p.tx.rollback()
	if isTxDone(err) && !enclosingOf(ctx).hasBegun(p.tx) {
		p.pursue(ctx)
	}
	if ctx.Err() != nil {
		return ctx.Err()
	}
	return p.errLost(err)
}

func (p *permission) sendLeave(ctx context.Context, proves bool) error {
	const removeEntry = "SELECT NULLIF(REPLACE(@holdfast_passed, CONCAT(_binary'[%s', " +
		"SUBSTRING_INDEX(SUBSTRING_INDEX(@holdfast_passed, _binary'[%[1]s', -1), _binary']', 1), _binary']'), " +
		"_binary''), _binary'') INTO @holdfast_passed"
	if !p.permits {
		return nil
	}
	ctx, cancel := patiently(ctx)
	defer cancel()
	err := p.tx.exec(ctx, fmt.Sprintf("CALL holdfast_leave('%s', %t)", p.tag, proves))
	if isMissingOrDenied(err) { // as after the work's USE of another database
		return p.tx.exec(ctx, fmt.Sprintf(removeEntry, p.tag))
	}
	return err
}

// pursue is for a connection that may have gone back to its pool with the permission. database/sql sends it there when
// the transaction's context ends, and lets nobody send a statement first.
func (p *permission) pursue(ctx context.Context) {
	const timeOfRollback = 50 * time.Millisecond
	if ctx.Err() != nil && enclosingOf(ctx) == nil {
		warnOfLeftPermission()
	}
	pool := p.knownPool(ctx)
	if pool == nil {
		return
	}
	if _, isDue := poolsToRevoke.LoadOrStore(pool, true); !isDue {
		time.AfterFunc(timeOfRollback, func() {
			poolsToRevoke.Delete(pool)
			revokeIdle(pool)
		})
	}
}

var poolsToRevoke sync.Map

// revokeIdle keeps each connection until it has seen them all, because the pool would hand out the same one again.
func revokeIdle(pool *sql.DB) {
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	for left := pool.Stats().Idle; left > 0 && pool.Stats().Idle > 0; left-- {
		conn, err := pool.Conn(ctx)
		if err != nil {
			return
		}
		defer conn.Close()
		if _, err := conn.ExecContext(ctx, revokeWrites); err != nil {
			discard(conn)
		}
	}
}

var warnOfLeftPermission = sync.OnceFunc(func() {
	slog.Warn("holdfast: a transaction was cancelled during LockIn, so its connection may keep the permission to " +
		"write protected rows; if you have protected tables, begin transactions with context.WithoutCancel")
})
