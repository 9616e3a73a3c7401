// SPDX-License-Identifier: MIT

package main

import (
	"context"
	"database/sql"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
	"gorm.io/gorm"
	"holdfast"
)

func TestPgxPreparesNoneOfOurStatements(t *testing.T) {
	const count = "SELECT count(*) FROM pg_prepared_statements WHERE statement LIKE 'SELECT holdfast%'"
	forEachLibrary(t, func(t trial, db holdfast.Database[send]) {
		if t.server.isMySQL {
			return
		}
		t.expect(holdfast.Transact(ctx, t.store, db, t.names, nothing, holdfast.Key(t.name)), nil)
		_, session, err := db.Begin(ctx) // on the only connection that the pool has opened
		t.expect(err, nil)
		defer session.Rollback(ctx)
		if got := must(session.Query(ctx, "SELECT ("+count+")::text")); got != "0" {
			t.Fatalf("%s statements are prepared", got)
		}
	})
}

func TestAPgxConnectionInsideATransactionIsRefused(t *testing.T) {
	onPostgres(t, func(t trial) {
		pool := must(pgxpool.New(ctx, t.server.dataSource("pgx")))
		defer pool.Close()
		pooled := must(pool.Acquire(ctx))
		defer pooled.Release()
		outer := must(pooled.Begin(ctx))
		must(outer.Exec(ctx, t.deposit()))
		for _, db := range []holdfast.Database[pgx.Tx]{holdfast.FromPgx(pooled), holdfast.FromPgx(pooled.Conn())} {
			t.expect(holdfast.Transact(ctx, t.store, db, t.names, nothing), holdfast.ErrTransaction)
			t.expect(holdfast.InstallGuards(ctx, db), holdfast.ErrTransaction)
		}
		t.expectBalance(0)
		t.expect(outer.Commit(ctx), nil)
		t.expect(holdfast.Transact(ctx, t.store, holdfast.FromPgx(pooled), t.names, nothing), nil)
	})
}

func TestPgxKeepsItsOptionsAndReportsAnEarlyEnd(t *testing.T) {
	onPostgres(t, func(t trial) {
		db := holdfast.FromPgx(t.openPgx(), pgx.TxOptions{IsoLevel: pgx.Serializable})
		var level string
		t.expect(holdfast.Transact(ctx, t.store, db, t.names, func(ctx context.Context, tx pgx.Tx) error {
			t.expect(tx.QueryRow(ctx, "SHOW transaction_isolation").Scan(&level), nil)
			return tx.Rollback(ctx)
		}), holdfast.ErrTransaction)
		if level != "serializable" {
			t.Fatalf("the isolation level is %q", level)
		}
	})
}

// forEachGorm tests GORM with and without PrepareStmt.
func forEachGorm(t *testing.T, test func(trial, *gorm.DB)) {
	for name, isPrepared := range map[string]bool{"plain": false, "prepared": true} {
		t.Run(name, func(t *testing.T) {
			forEachServer(t, func(t trial) { test(t, t.openGorm(gorm.Config{PrepareStmt: isPrepared})) })
		})
	}
}

func TestGormHandlesThatAreRefused(t *testing.T) {
	forEachGorm(t, func(t trial, db *gorm.DB) {
		call := func(handle *gorm.DB) error {
			return holdfast.Transact(ctx, t.store, holdfast.FromGorm(handle), t.names, nothing)
		}
		t.expect(db.Transaction(call), holdfast.ErrTransaction)
		t.expect(db.Connection(call), holdfast.ErrTransaction)
		t.expect(call(db.Session(&gorm.Session{DryRun: true})), holdfast.ErrTransaction)
		t.expect(call(db.Take(&account{ID: "nobody"})), holdfast.ErrTransaction)
		t.expect(errOf(holdfast.OnceIn(ctx, holdfast.Gorm(db), t.name, nil)), holdfast.ErrTransaction)
		t.expect(must(t.store.Lock(ctx, t.name)).Guard(ctx, holdfast.Gorm(db)), holdfast.ErrTransaction)
	})
}

func TestGormNestsTransactionsInTheWork(t *testing.T) {
	forEachGorm(t, func(t trial, db *gorm.DB) {
		work := func(_ context.Context, tx *gorm.DB) error {
			for _, outcome := range []error{nil, errApplication} {
				t.expect(tx.Transaction(func(inner *gorm.DB) error {
					t.expect(inner.Exec(t.deposit()).Error, nil)
					return outcome
				}), outcome)
			}
			return nil
		}
		t.expect(holdfast.Transact(ctx, t.store, holdfast.FromGorm(db), t.names, work, holdfast.Key(t.name)), nil)
		t.expectBalance(1)
	})
}

func TestAnErrorLeftInGormRollsBack(t *testing.T) {
	forEachGorm(t, func(t trial, db *gorm.DB) {
		work := func(_ context.Context, tx *gorm.DB) error {
			tx.Exec(t.deposit())
			_ = tx.AddError(errApplication)
			tx.Exec(t.deposit()) // GORM skips this
			return nil
		}
		t.expect(holdfast.Transact(ctx, t.store, holdfast.FromGorm(db), t.names, work), errApplication)
		t.expectBalance(0)
	})
}

func TestGormGetsTheContextAndItsDeadline(t *testing.T) {
	forEachServer(t, func(t trial) {
		db := holdfast.FromGorm(t.openGorm(gorm.Config{DefaultTransactionTimeout: time.Millisecond}))
		long, cancel := context.WithTimeout(ctx, patience)
		defer cancel()
		t.expect(holdfast.Transact(long, t.store, db, t.names, func(_ context.Context, tx *gorm.DB) error {
			time.Sleep(50 * time.Millisecond)
			t.expect(tx.Exec(t.deposit()).Error, nil)
			cancel()
			t.expect(tx.Exec(t.deposit()).Error, context.Canceled)
			return nil
		}), context.Canceled)
		t.expectBalance(0)
	})
}

func TestGuardAndOnceInTakeGormsTransaction(t *testing.T) {
	forEachGorm(t, func(t trial, db *gorm.DB) {
		grant := must(t.store.Lock(ctx, t.name))
		for i := 0; i < 2; i++ {
			t.expect(db.Transaction(func(tx *gorm.DB) error {
				t.expect(grant.Guard(ctx, holdfast.Gorm(tx)), nil)
				return errOf(holdfast.OnceIn(ctx, holdfast.Gorm(tx), t.name, func() ([]byte, error) {
					return nil, tx.Exec(t.deposit()).Error
				}))
			}, &sql.TxOptions{Isolation: sql.LevelReadCommitted}), nil)
		}
		t.expectBalance(1)
	})
}
