// SPDX-License-Identifier: MIT

package main

import (
	"database/sql"
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"gorm.io/gorm"
	"holdfast"
)

// TestTakeOverComesBehindAFullPool has few callers for the forms that must queue, because database/sql serves its queue
// in random order.
func TestTakeOverComesBehindAFullPool(t *testing.T) {
	const poolSize, silence, wait = 10, time.Second, time.Second
	onMySQL(t, func(t trial) {
		t = t.inNewDatabase("")
		t.expect(holdfast.InstallGuardsWith(ctx, t.database(), holdfast.InstallOptions{TakeOver: silence}), nil)
		orm, own, ofTransact, hidden := t.openGorm(gorm.Config{}), t.openPool(), t.openPool(), t.openPool()
		forms := []struct {
			name    string
			callers int
			pool    *sql.DB
			call    waiter
		}{
			{"GORM", 20, must(orm.DB()), waiterWithGorm(orm, wait)},
			{"TakeOverThrough", 20, own, t.waiterWithOption(own, wait)},
			{"Transact", 200, ofTransact, t.waiterInTransact(holdfast.FromSQL(ofTransact, holdfast.MySQLDialect), wait)},
			{"a hidden pool", 200, hidden, t.waiterInTransact(hidePool(hidden), wait)},
		}
		t.expect(together(len(forms), func(i int) error {
			form := forms[i]
			form.pool.SetMaxOpenConns(poolSize)
			t.hold(form.name)
			took := timeToFirstSuccess(form.callers, form.call, form.name)
			t.Logf("%s: the name works again after %v", form.name, took)
			if took >= patience {
				return fmt.Errorf("%s: take-over has needed %v", form.name, took)
			}
			return nil
		}), nil)
	})
}

// timeToFirstSuccess lets each caller repeat its call until any has succeeded, or the patience has ended.
func timeToFirstSuccess(callers int, call waiter, name string) time.Duration {
	var took atomic.Int64
	began := time.Now()
	_ = together(callers, func(int) error {
		for took.Load() == 0 {
			if call(name) == nil || time.Since(began) > patience {
				took.CompareAndSwap(0, int64(time.Since(began)))
			}
		}
		return nil
	})
	return time.Duration(took.Load())
}

func TestAWaiterLeavesItsPoolAlone(t *testing.T) {
	onMySQL(t, func(t trial) {
		t = t.withOwnSchema()
		t.hold(t.name)
		pool := t.openPoolOfOne()
		err := t.lock(t.begin(pool, nil), t.name, holdfast.Wait(2*time.Second), holdfast.TakeOverThrough(pool))
		t.expect(err, holdfast.ErrBusy)
		if stats := pool.Stats(); stats.MaxIdleClosed > 0 || stats.WaitCount > 0 {
			t.Fatalf("take-over is off, but has used the pool: %+v", stats)
		}
	})
}
