// SPDX-License-Identifier: MIT

package main

import (
	"context"
	"database/sql"
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/jmoiron/sqlx"
	"gorm.io/gorm"
	"holdfast"
)

// The examples of docs/reference/transactions/go.md and docs/guide/go.md come first, and then the tests that run them.

func deposit(ctx context.Context, store *holdfast.Store, pool *sql.DB, id string, cents int) error {
	db := holdfast.FromSQL(pool, holdfast.PostgresDialect)
	return holdfast.Transact(ctx, store, db, []string{"account:" + id}, func(ctx context.Context, tx *sql.Tx) error {
		var balance int
		if err := tx.QueryRowContext(ctx, "SELECT balance FROM account WHERE id = $1", id).Scan(&balance); err != nil {
			return err
		}
		_, err := tx.ExecContext(ctx, "UPDATE account SET balance = $1 WHERE id = $2", balance+cents, id)
		return err
	}, holdfast.Wait(3*time.Second), holdfast.Retries(2))
}

type Receipt struct {
	Order   string `json:"order"`
	Balance int    `json:"balance"`
}

func charge(ctx context.Context, pool *pgxpool.Pool, order, id string, cents int) (Receipt, error) {
	work := func(ctx context.Context, tx pgx.Tx) (Receipt, error) {
		const update = "UPDATE account SET balance = balance - $1 WHERE id = $2 RETURNING balance"
		receipt := Receipt{Order: order}
		err := tx.QueryRow(ctx, update, cents, id).Scan(&receipt.Balance)
		return receipt, err
	}
	return holdfast.TransactResult(ctx, nil, holdfast.FromPgx(pool), nil, work,
		holdfast.Key("order:"+order), holdfast.Request(fmt.Appendf(nil, "%s %d", id, cents)))
}

func chargeDailyFee(ctx context.Context, store *holdfast.Store, pool *sqlx.DB, id string) (string, error) {
	work := func(ctx context.Context, tx *sqlx.Tx) (string, error) {
		_, err := tx.ExecContext(ctx, "UPDATE account SET balance = balance - 5 WHERE id = ?", id)
		return "charged for " + holdfast.PeriodOf(ctx), err
	}
	return holdfast.TransactResult(ctx, store, holdfast.FromSqlx(pool, holdfast.MySQLDialect), nil, work,
		holdfast.Key("fee:"+id), holdfast.Every("day"), holdfast.Zone("UTC"))
}

func refund(ctx context.Context, store *holdfast.Store, orm *gorm.DB, order, id string, cents int) error {
	db := holdfast.FromGorm(orm, &sql.TxOptions{Isolation: sql.LevelReadCommitted})
	return holdfast.Transact(ctx, store, db, []string{"account:" + id}, func(_ context.Context, tx *gorm.DB) error {
		customer := account{ID: id}
		if err := tx.Take(&customer).Error; err != nil {
			return err
		}
		customer.Balance += cents
		return tx.Save(&customer).Error
	}, holdfast.Key("refund:"+order))
}

func credit(ctx context.Context, tx *gorm.DB, id string, cents int) error {
	return holdfast.LockIn(ctx, holdfast.Gorm(tx), []string{"account:" + id}, func() error {
		customer := account{ID: id}
		if err := tx.Take(&customer).Error; err != nil {
			return err
		}
		customer.Balance += cents
		return tx.Save(&customer).Error
	})
}

func creditOnce(ctx context.Context, orm *gorm.DB, order, id string, cents int) error {
	db := holdfast.FromGorm(orm, &sql.TxOptions{Isolation: sql.LevelReadCommitted})
	work := func(ctx context.Context, tx *gorm.DB) error { return credit(ctx, tx, id, cents) }
	return holdfast.Transact(ctx, nil, db, nil, work, holdfast.Retries(3),
		holdfast.Key("credit:"+order), holdfast.Request(fmt.Appendf(nil, "%s %d", id, cents)), holdfast.KeepForever())
}

func prepare(ctx context.Context, pool *pgxpool.Pool) error {
	db := holdfast.FromPgx(pool)
	if err := holdfast.InstallGuards(ctx, db); err != nil {
		return err
	}
	return holdfast.PruneGuards(ctx, db)
}

func payBonus(ctx context.Context, grant *holdfast.Grant, tx *sql.Tx, id string) ([]byte, error) {
	if err := grant.Guard(ctx, holdfast.Postgres(tx)); err != nil {
		return nil, err
	}
	return holdfast.OnceIn(ctx, holdfast.Postgres(tx), "bonus:"+id, func() ([]byte, error) {
		_, err := tx.ExecContext(ctx, "UPDATE account SET balance = balance + 100 WHERE id = $1", id)
		return []byte("paid"), err
	})
}

func migrate(orm *gorm.DB) error {
	return orm.Transaction(func(tx *gorm.DB) error {
		const off = `SELECT holdfast_protect(t, mode => 'off') FROM to_regclass('vouchers') t WHERE t IS NOT NULL`
		if err := tx.Exec(off).Error; err != nil {
			return err
		}
		if err := tx.AutoMigrate(&voucher{}); err != nil {
			return err
		}
		return tx.Exec(`SELECT holdfast_protect_bound('vouchers', $$'voucher:' || ROW.id$$,
			operations => '{update}', columns => '{balance}')`).Error
	})
}

type voucher struct {
	ID      string
	Balance float64 `gorm:"precision:12;scale:2"` // AutoMigrate sets its type at each start
}

func TestTheManualHasOnlyTheseExamples(t *testing.T) {
	manual := string(must(os.ReadFile("../../../../docs/reference/transactions/go.md")))
	source := string(must(os.ReadFile("manual_test.go")))
	source += string(must(os.ReadFile("../../../../bindings/go/examples/prometheus/collector.go")))
	examples := regexp.MustCompile("(?s)```go\n(.*?)```").FindAllStringSubmatch(manual, -1)
	if len(examples) == 0 {
		t.Fatal("the manual has no examples")
	}
	for _, example := range examples {
		if !strings.Contains(source, example[1]) {
			t.Errorf("this example is in neither manual_test.go nor collector.go:\n%s", example[1])
		}
	}
}

func TestTheManualsExampleForSQL(t *testing.T) {
	onPostgres(t, func(t trial) {
		t.expect(deposit(ctx, t.store, t.judge, t.name, 10), nil)
		t.expectBalance(10)
	})
}

func TestTheManualsExamplesForPgx(t *testing.T) {
	onPostgres(t, func(t trial) {
		pool := must(pgxpool.New(ctx, t.server.dataSource("pgx")))
		defer pool.Close()
		t.expect(prepare(ctx, pool), nil)
		for i := 0; i < 2; i++ {
			if got := must(charge(ctx, pool, t.name, t.name, 10)); got != (Receipt{t.name, -10}) {
				t.Fatalf("got the receipt %v", got)
			}
		}
		t.expect(errOf(charge(ctx, pool, t.name, t.name, 11)), holdfast.ErrMismatch)
		t.expectBalance(-10)
	})
}

func TestTheManualsExampleForSqlx(t *testing.T) {
	onMySQL(t, func(t trial) {
		days := map[string]bool{} // two, if the test runs at midnight
		for i := 0; i < 2; i++ {
			days[must(chargeDailyFee(ctx, t.store, sqlx.NewDb(t.judge, "mysql"), t.name))] = true
		}
		t.expectBalance(-5 * len(days))
	})
}

func TestTheManualsExampleForGorm(t *testing.T) {
	forEachGorm(t, func(t trial, db *gorm.DB) {
		for i := 0; i < 2; i++ {
			t.expect(refund(ctx, t.store, db, t.name, t.name, 10), nil)
		}
		t.expectBalance(10)
	})
}

func TestTheManualsExampleForAutoMigrate(t *testing.T) {
	onPostgres(t, func(t trial) {
		t = t.inNewDatabase("")
		t.expect(holdfast.InstallGuards(ctx, t.database()), nil)
		orm := t.openGorm(gorm.Config{})
		t.expect(migrate(orm), nil)
		if orm.AutoMigrate(&voucher{}) == nil {
			t.Fatal("AutoMigrate no longer needs the recipe")
		}
		t.expect(together(3, func(int) error { return migrate(orm) }), nil)
		t.run("INSERT INTO vouchers VALUES ('a', 0)")
		if err := orm.Exec("UPDATE vouchers SET balance = 1").Error; !strings.Contains(fmt.Sprint(err), "LK012") {
			t.Fatalf("a write without its lock got %v", err)
		}
	})
}

func TestTheManualsExamplesForLockIn(t *testing.T) {
	forEachGorm(t, func(t trial, db *gorm.DB) {
		t.expect(together(8, func(int) error {
			if err := creditOnce(ctx, db, t.name, t.name, 100); err != nil {
				return err
			}
			return db.Transaction(func(tx *gorm.DB) error { return credit(ctx, tx, t.name, 1) })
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
			t.expectText(string(must(payBonus(ctx, grant, tx, t.name))), "paid")
			t.expect(tx.Commit(), nil)
		}
		t.expectBalance(100)
	})
}
