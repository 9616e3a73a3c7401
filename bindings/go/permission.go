// SPDX-License-Identifier: MIT

package holdfast

import (
	"context"
	"database/sql"
	"fmt"
	"log/slog"
	"math/rand"
	"reflect"
	"regexp"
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
	stamps  string
	old     *oldEntry // nil unless the schema lacks holdfast_enter
}

// newPermission begins the tag with the transaction's address, for oldEntry.
func newPermission(l transactionLock, permits bool) *permission {
	var address uintptr
	if identity := reflect.ValueOf(l.tx.identity); identity.Kind() == reflect.Pointer {
		address = identity.Pointer()
	}
	tag := fmt.Sprintf("%016x%016x", address, rand.Uint64())
	return &permission{l, permits, tag, orNone(strings.Join(l.tx.guardedStamps(l.digests), ",")), nil}
}

func (p *permission) enter(ctx context.Context) error {
	routine, tag := poolRoutine{p.knownPool(ctx), "holdfast_enter"}, "-"
	if p.permits {
		tag = p.tag
	}
	if !routine.wasMissing() {
		const call = "CALL holdfast_enter('%s', '%s', '%s', %d)"
		err := p.tx.exec(ctx, fmt.Sprintf(call, tag, strings.Join(p.digests, ","), p.stamps, p.wait))
		if !isMissingRoutine(err) {
			return err
		}
		routine.noteMissing()
	}
	p.old = newOldEntry(p)
	return p.old.enter(ctx)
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
	ctx, cancel := patiently(ctx)
	defer cancel()
	switch {
	case p.old != nil:
		return p.old.leave(ctx, proves)
	case p.permits:
		err := p.tx.exec(ctx, fmt.Sprintf("CALL holdfast_leave('%s', %t)", p.tag, proves))
		if isOutOfReach(err) {
			return p.leaveWithoutRoutine(ctx)
		}
		return err
	}
	return nil
}

func (p *permission) leaveWithoutRoutine(ctx context.Context) error {
	const entry = "CONCAT(_binary'[%s', SUBSTRING_INDEX(SUBSTRING_INDEX(@holdfast_passed, _binary'[%[1]s', -1), " +
		"_binary']', 1), _binary']')"
	return p.remove(ctx, fmt.Sprintf(entry, p.tag))
}

// remove takes an entry, which is given as an expression, out of @holdfast_passed.
func (p *permission) remove(ctx context.Context, entry string) error {
	const statement = "SELECT NULLIF(REPLACE(@holdfast_passed, %s, _binary''), _binary'') INTO @holdfast_passed"
	return p.tx.exec(ctx, fmt.Sprintf(statement, entry))
}

var missingOrDenied = regexp.MustCompile(`^Error (1044|1046|1109|1142|1146|1305|1370)\b`)

// isOutOfReach reports whether a statement has missed its routine or table, as after the USE of another database.
func isOutOfReach(err error) bool { return err != nil && missingOrDenied.MatchString(codeOrText(err)) }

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
