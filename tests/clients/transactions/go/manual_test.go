// SPDX-License-Identifier: MIT

package main

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"databases"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/jmoiron/sqlx"
	"gorm.io/gorm"
	"holdfast"
)

// These tests run bindings/go/examples/databases, from which docs/guide/go.md quotes.

func TestTheManualsExampleForARoom(t *testing.T) {
	onPostgres(t, func(t trial) {
		t.run("CREATE TABLE booking (room INT, day DATE, guest TEXT)")
		defer t.run("DROP TABLE booking")
		day := time.Date(2027, 3, 1, 0, 0, 0, 0, time.UTC)
		first, second := must(t.judge.Begin()), must(t.judge.Begin())
		defer first.Rollback()
		defer second.Rollback()
		t.expect(databases.Book(ctx, first, 7, day, "Ann"), nil)
		t.expect(databases.Book(ctx, second, 8, day, "Bob"), nil)

		outcome := make(chan error, 1)
		go func() { outcome <- databases.Book(ctx, second, 7, day, "Bob") }()
		select {
		case err := <-outcome:
			t.Fatalf("the second guest has not waited for the first, and got %v", err)
		case <-time.After(200 * time.Millisecond):
		}
		t.expect(first.Commit(), nil)
		t.expect(<-outcome, databases.ErrTaken)
	})
}

func TestTheManualsExampleForSQL(t *testing.T) {
	onPostgres(t, func(t trial) {
		t.expect(together(4, func(i int) error {
			return databases.Deposit(ctx, t.store, t.judge, fmt.Sprint(t.name, ":", i%2), t.name, 10)
		}), nil)
		t.expectBalance(20)
	})
}

func TestTheManualsExamplesForPgx(t *testing.T) {
	onPostgres(t, func(t trial) {
		pool := must(pgxpool.New(ctx, t.server.dataSource("pgx")))
		defer pool.Close()
		t.expect(holdfast.InstallGuards(ctx, holdfast.FromPgx(pool)), nil)
		t.expect(holdfast.PruneGuards(ctx, holdfast.FromPgx(pool)), nil)
		want := databases.Receipt{Order: t.name, Balance: -10}
		for i := 0; i < 2; i++ {
			if got := must(databases.Charge(ctx, pool, t.name, t.name, 10)); got != want {
				t.Fatalf("got the receipt %v", got)
			}
		}
		t.expect(errOf(databases.Charge(ctx, pool, t.name, t.name, 11)), holdfast.ErrMismatch)
		t.expectBalance(-10)
	})
}

func TestTheManualsExampleForSqlx(t *testing.T) {
	onMySQL(t, func(t trial) {
		days := map[string]bool{} // two, if the test runs at midnight
		for i := 0; i < 2; i++ {
			days[must(databases.ChargeDailyFee(ctx, t.store, sqlx.NewDb(t.judge, "mysql"), t.name))] = true
		}
		t.expectBalance(-5 * len(days))
	})
}

func TestTheManualsExampleForGorm(t *testing.T) {
	forEachGorm(t, func(t trial, db *gorm.DB) {
		for i := 0; i < 2; i++ {
			t.expect(databases.Refund(ctx, t.store, db, t.name, t.name, 10), nil)
		}
		t.expectBalance(10)
	})
}

func TestTheManualsExampleForAutoMigrate(t *testing.T) {
	onPostgres(t, func(t trial) {
		t = t.inNewDatabase("")
		t.expect(holdfast.InstallGuards(ctx, t.database()), nil)
		orm := t.openGorm(gorm.Config{})
		t.expect(databases.Migrate(orm), nil)
		if orm.AutoMigrate(&databases.Voucher{}) == nil {
			t.Fatal("AutoMigrate no longer needs the recipe")
		}
		t.expect(together(3, func(int) error { return databases.Migrate(orm) }), nil)
		t.run("INSERT INTO vouchers VALUES ('a', 0)")
		if err := orm.Exec("UPDATE vouchers SET balance = 1").Error; !strings.Contains(fmt.Sprint(err), "LK012") {
			t.Fatalf("a write without its lock got %v", err)
		}
	})
}

func TestTheManualsExamplesForLockIn(t *testing.T) {
	forEachGorm(t, func(t trial, db *gorm.DB) {
		t.expect(together(8, func(int) error {
			if err := databases.CreditOnce(ctx, db, t.name, t.name, 100); err != nil {
				return err
			}
			return db.Transaction(func(tx *gorm.DB) error { return databases.Credit(ctx, tx, t.name, 1) })
		}), nil)
		t.expectBalance(108)
	})
}

func TestTheManualsExampleForAnOpenTransaction(t *testing.T) {
	onPostgres(t, func(t trial) {
		grant := must(t.store.Lock(ctx, "account:"+t.name))
		defer grant.Unlock()
		for i := 0; i < 2; i++ {
			tx := must(t.judge.Begin())
			t.expectText(string(must(databases.PayBonus(ctx, grant, tx, t.name))), "paid")
			t.expect(tx.Commit(), nil)
		}
		t.expectBalance(100)
	})
}
