// SPDX-License-Identifier: MIT

package main

import (
	"database/sql"
	"fmt"
	"os"
	"sync/atomic"
	"testing"
	"time"

	"gorm.io/gorm"
	"holdfast"
)

// TestTakeOverComesBehindAFullPool has the guide's settings with HF_GUIDE_SETTINGS=1. Otherwise its silence is short,
// and no waiter gives its connection back, unless its pool is hidden.
func TestTakeOverComesBehindAFullPool(t *testing.T) {
	const callers, poolSize = 200, 10
	silence, wait, waitIfHidden, bound := time.Second, patience, time.Second, patience
	if os.Getenv("HF_GUIDE_SETTINGS") != "" {
		silence, wait, waitIfHidden, bound = 30*time.Second, 10*time.Second, 10*time.Second, 45*time.Second
	}
	onMySQL(t, func(t trial) {
		t = t.inNewDatabase("")
		t.expect(holdfast.InstallGuardsWith(ctx, t.database(), holdfast.InstallOptions{TakeOver: silence}), nil)
		orm, own, ofTransact, hidden := t.openGorm(gorm.Config{}), t.openPool(), t.openPool(), t.openPool()
		forms := []struct {
			name string
			pool *sql.DB
			call waiter
		}{
			{"GORM", must(orm.DB()), waiterWithGorm(orm, wait)},
			{"TakeOverThrough", own, t.waiterWithOption(own, wait)},
			{"Transact", ofTransact, t.waiterInTransact(holdfast.FromSQL(ofTransact, holdfast.MySQLDialect), wait)},
			{"a hidden pool", hidden, t.waiterInTransact(hidePool(hidden), waitIfHidden)},
		}
		t.expect(together(len(forms), func(i int) error {
			form := forms[i]
			form.pool.SetMaxOpenConns(poolSize)
			t.hold(form.name)
			took := timeToFirstSuccess(callers, form.call, form.name)
			t.Logf("%s: the name works again after %v", form.name, took)
			if took >= bound {
				return fmt.Errorf("%s: take-over has needed %v", form.name, took)
			}
			return awaitLimit(form.pool, poolSize)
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

func awaitLimit(pool *sql.DB, want int) error {
	return eventually(func() error {
		if stats := pool.Stats(); stats.MaxOpenConnections != want || stats.OpenConnections > want {
			return fmt.Errorf("the pool's limit is not restored: %+v", stats)
		}
		return nil
	})
}

func eventually(check func() error) error {
	for began := time.Now(); ; time.Sleep(20 * time.Millisecond) {
		if err := check(); err == nil || time.Since(began) > patience {
			return err
		}
	}
}
