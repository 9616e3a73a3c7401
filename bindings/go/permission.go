// SPDX-License-Identifier: MIT

package holdfast

import (
	"context"
	"errors"
	"fmt"
	"strings"
)

// A permission says whether the work of LockIn may write protected rows on MySQL. Its values are those of PERMITS in
// src/transaction/transaction-locks.md.
type permission int

const (
	noPermission permission = iota
	plainPermission
	closingPermission // the server closes the connection if the transaction ends during the work
)

// permission allows for a habit of database/sql: when a transaction's context ends, it returns the connection to the
// pool, and lets nobody send a statement first. Only Transact can rule that out.
func (l transactionLock) permission(ctx context.Context) permission {
	switch {
	case l.tx.enclosing() != nil:
		return plainPermission
	case ctx.Done() != nil:
		return noPermission
	}
	return closingPermission
}

// explain adds advice to an error of the work, if a protected table has missed the permission.
func (p permission) explain(err error) error {
	if p != noPermission || refusalCode(err) != "LK012" {
		return err
	}
	return fmt.Errorf("%w; on MySQL, LockIn permits no write to a protected table if its context can be cancelled, "+
		"so begin the transaction and call LockIn with context.WithoutCancel(ctx), or use Transact", err)
}

// runOnMySQL gives no permission beyond the work, because a rollback to a savepoint could undo the lock unseen.
func (l transactionLock) runOnMySQL(ctx context.Context, work func() error) (err error) {
	if work == nil {
		return l.takeOnMySQL(ctx, noTag, noPermission)
	}
	tag, permits := newTag(), l.permission(ctx)
	if err := l.takeOnMySQL(ctx, tag, permits); err != nil {
		return err
	}
	hasSucceeded := false
	defer func() {
		if errOfEnd := l.endOnMySQL(ctx, tag, hasSucceeded); err == nil {
			err = errOfEnd
		}
	}()
	err = work()
	hasSucceeded = err == nil
	return permits.explain(err)
}

func (l transactionLock) takeOnMySQL(ctx context.Context, tag string, permits permission) error {
	stamps := orNone(strings.Join(l.tx.guardedStamps(l.digests), ","))
	return l.failWith(ctx, l.countWait(ctx, func() error {
		return l.withTakeOver(ctx, func(wait int64) error {
			err := l.tx.exec(ctx, fmt.Sprintf("CALL %s, '%s', %d, %d)", l.beginning(tag), stamps, wait, permits))
			if tag != noTag && errors.Is(err, ErrBusy) { // after any other error, the rollback ends the tag
				if errOfEnd := l.endOnMySQL(ctx, tag, false); errOfEnd != nil {
					return errOfEnd
				}
			}
			return err
		})
	}))
}

// endOnMySQL takes the permission back.
func (l transactionLock) endOnMySQL(ctx context.Context, tag string, proves bool) error {
	level := 0
	if proves {
		level = 2
	}
	return l.endWork(ctx, fmt.Sprintf("CALL holdfast_end_work('%s', %d)", tag, level))
}
