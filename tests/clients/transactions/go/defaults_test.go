// SPDX-License-Identifier: MIT

package main

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"math"
	"regexp"
	"slices"
	"strconv"
	"testing"
	"time"

	"databases"
	"gorm.io/gorm"
	"holdfast"
)

func TestACrowdWithoutOptionsLosesNothingAndIsNotRefused(t *testing.T) {
	const crowd = 24
	forEachServer(t, func(t trial) {
		orm := t.openGorm(gorm.Config{})
		must(orm.DB()).SetMaxOpenConns(8)
		t.expect(together(crowd, func(i int) error {
			order := fmt.Sprint(t.name, ":", i)
			return errors.Join(
				orm.Transaction(func(tx *gorm.DB) error { return databases.Credit(ctx, tx, t.name, 1) }),
				databases.CreditOnce(ctx, orm, order, t.name, 1))
		}), nil)
		t.expect(together(crowd, func(i int) error {
			return databases.Refund(ctx, t.store, orm, fmt.Sprint(t.name, ":", i), t.name, 1)
		}), nil)
		t.expectBalance(3 * crowd)
	})
}

var openingWait = regexp.MustCompile(`holdfast_(?:open|begin)\(.*', \d+, (\d+)`)

// watchWaits notes the wait of each opening.
func (t trial) watchWaits(waits *[]int) holdfast.Database[send] {
	return watch(hideType(t.database(), sqlLibrary{}), func(step string) {
		if found := openingWait.FindStringSubmatch(step); found != nil {
			*waits = append(*waits, must(strconv.Atoi(found[1])))
		}
	})
}

func TestTheWaitForTheLockIsTakenOffThatInTheDatabase(t *testing.T) {
	forEachServer(t, func(t trial) {
		var waits []int
		holder := must(t.store.Lock(ctx, t.name))
		work := func(context.Context, send) error {
			if len(waits) == 1 {
				return holdfast.ErrRetry
			}
			return nil
		}
		db := t.watchWaits(&waits)
		go func() {
			for waiters, began := 0, time.Now(); waiters == 0 && time.Since(began) < patience/2; {
				_, waiters, _ = t.store.Holders(ctx, t.name)
			}
			time.Sleep(300 * time.Millisecond)
			_ = holder.Unlock()
		}()
		options := []holdfast.Option{holdfast.Wait(patience), holdfast.Retries(1), holdfast.Fair()}
		t.expect(holdfast.Transact(ctx, t.store, db, t.names, work, options...), nil)
		if len(waits) != 2 || waits[0] > int(patience.Milliseconds())-300 || waits[1] > waits[0] {
			t.Fatalf("the waits in the database are %v", waits)
		}
	})
}

func TestTheWaitInTheDatabaseAlwaysHasALimit(t *testing.T) {
	forEachServer(t, func(t trial) {
		var waits []int
		for _, options := range [][]holdfast.Option{nil, {holdfast.Wait(math.MaxInt64)}} {
			t.expect(holdfast.Transact(ctx, t.store, t.watchWaits(&waits), t.names, nothing[send], options...), nil)
		}
		if !slices.Equal(waits, []int{10_000, 10_000}) {
			t.Fatalf("the waits in the database are %v", waits)
		}
	})
}

func TestAPeriodThatWasMadeUpElsewhereIsNotSkipped(t *testing.T) {
	forEachServer(t, func(t trial) {
		period := []holdfast.Option{holdfast.Every("year"), holdfast.Period("2020"), holdfast.Keep(366 * 24 * time.Hour)}
		work := func(context.Context, *holdfast.Grant) ([]byte, error) { return nil, nil }
		must(t.store.Once(ctx, t.name, work, period...))
		options := append(period, holdfast.Key(t.name))
		t.expect(holdfast.Transact(ctx, t.store, t.database(), nil, nothing[*sql.Tx], options...), holdfast.ErrMismatch)
	})
}

func TestMySQLIsPrunedByOrdinaryCalls(t *testing.T) {
	onMySQL(t, func(t trial) {
		t = t.inNewDatabase("")
		db, orm := t.database(), t.openGorm(gorm.Config{})
		t.expect(holdfast.InstallGuards(ctx, db), nil)
		own := watch(hideType(db, sqlLibrary{}), func(string) {})
		lockIn := func(tx *gorm.DB) error { return holdfast.LockIn(ctx, holdfast.Gorm(tx), t.names, nil) }
		for form, call := range map[string]func() error{
			"a pool":     func() error { return holdfast.Transact(ctx, t.store, db, t.names, nothing[*sql.Tx]) },
			"an adapter": func() error { return holdfast.Transact(ctx, t.store, own, t.names, nothing[send]) },
			"LockIn":     func() error { return orm.Transaction(lockIn) },
		} {
			t.run("INSERT INTO holdfast_done VALUES ('old', '', '-', 0, '2000-01-01')")
			for calls, rows := 0, 1; rows > 0; calls++ {
				if calls == 5000 {
					t.Fatalf("%s has not pruned", form)
				}
				t.expect(call(), nil)
				t.expect(t.judge.QueryRow("SELECT count(*) FROM holdfast_done WHERE name = 'old'").Scan(&rows), nil)
			}
		}
	})
}
