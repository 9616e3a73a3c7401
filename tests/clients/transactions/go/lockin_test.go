// SPDX-License-Identifier: MIT

package main

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"gorm.io/gorm"
	"holdfast"
)

var readCommitted = &sql.TxOptions{Isolation: sql.LevelReadCommitted}

func (t trial) begin(pool *sql.DB, options *sql.TxOptions) *sql.Tx {
	tx := must(pool.BeginTx(ctx, options))
	t.Cleanup(func() { _ = tx.Rollback() })
	return tx
}

func (t trial) lock(tx *sql.Tx, name string, options ...holdfast.Option) error {
	return holdfast.LockIn(ctx, t.server.adaptTx(tx), []string{name}, nil, options...)
}

// hold returns a transaction that has locked the name in plain SQL. The name has a committed row, so that the waiters
// on MySQL do not deadlock at a rollback.
func (t trial) hold(name string) *sql.Tx {
	statement := "SELECT holdfast_lock($1::text, 60000)"
	if t.server.isMySQL {
		statement = "CALL holdfast_lock(?, 60000)"
	}
	pool := t.openPool()
	first, second := t.begin(pool, readCommitted), t.begin(pool, readCommitted)
	t.expect(errors.Join(errOf(first.Exec(statement, name)), first.Commit(), errOf(second.Exec(statement, name))), nil)
	return second
}

func (t trial) expectWith(got, want error, text string) {
	t.Helper()
	t.expect(got, want)
	if !strings.Contains(got.Error(), text) {
		t.Fatalf("got %v, want %q in it", got, text)
	}
}

func together(count int, call func(int) error) error {
	outcomes := make(chan error)
	for i := 0; i < count; i++ {
		go func(i int) { outcomes <- call(i) }(i)
	}
	var all error
	for i := 0; i < count; i++ {
		all = errors.Join(all, <-outcomes)
	}
	return all
}

// lockInACrowd adds 24 to the balance. Each call reads under the lock, and writes under a second call for it.
func lockInACrowd[T any](t trial, l library[T]) {
	t.expect(together(24, func(int) error {
		return l.inTransaction(ctx, func(tx T) error {
			return holdfast.LockIn(ctx, l.adaptTx(tx), []string{t.name, t.name + "b", t.name}, func() error {
				found := must(l.read(ctx, tx, t.name))
				found.Balance++
				return holdfast.LockIn(ctx, l.adaptTx(tx), t.names, func() error { return l.write(ctx, tx, found) })
			}, holdfast.Wait(patience))
		})
	}), nil)
}

func TestLockInLosesNoUpdateOfACrowd(t *testing.T) {
	forEachServer(t, func(t trial) {
		lockInACrowd(t, must(openSQL(t.server)))
		lockInACrowd(t, must(openSqlx(t.server)))
		lockInACrowd[*gorm.DB](t, gormLibrary{t.openGorm(gorm.Config{}), t.server})
		lockInACrowd[*gorm.DB](t, gormLibrary{t.openGorm(gorm.Config{PrepareStmt: true}), t.server})
		t.expectBalance(4 * 24)
		if !t.server.isMySQL {
			lockInACrowd(t, must(openPgx(t.server)))
			t.expectBalance(5 * 24)
		}
	})
}

func TestLockInRefusesMistakes(t *testing.T) {
	forEachServer(t, func(t trial) {
		tx := t.begin(t.judge, nil)
		for _, names := range [][]string{nil, {""}, {"a", "\x00"}, {"\xff"}, {"#holdfast-a"}, {strings.Repeat("x", 1025)}} {
			t.expect(holdfast.LockIn(ctx, t.server.adaptTx(tx), names, nil), holdfast.ErrInvalid)
		}
		t.expect(t.lock(tx, t.name, holdfast.Fair()), holdfast.ErrInvalid)
		t.expect(errOf(t.store.Lock(ctx, t.name, holdfast.TakeOverThrough(t.judge))), holdfast.ErrInvalid)
		t.expect(errOf(tx.Exec("COMMIT")), nil)
		t.expect(t.lock(tx, t.name), holdfast.ErrTransaction)
		t.expectWith(t.lock(tx, t.name), holdfast.ErrTransaction, "that is open")
		t.expect(holdfast.LockIn(ctx, holdfast.Tx{}, t.names, nil), holdfast.ErrTransaction)
		t.expect(holdfast.LockIn(ctx, holdfast.Gorm(t.openGorm(gorm.Config{})), t.names, nil), holdfast.ErrTransaction)

		t = t.inNewDatabase("")
		t.expectWith(t.lock(t.begin(t.judge, nil), t.name), holdfast.ErrTransaction, "InstallGuards")
	})
}

func TestLockInWaitsForPlainSQLInAnyCharsetAndKeepsEarlierWrites(t *testing.T) {
	forEachServer(t, func(t trial) {
		name := t.name + "é東京😀"
		t.hold(name)
		for _, pool := range []*sql.DB{t.openPoolOf("postgres"), t.openPoolIn("latin1"), t.openPoolIn("gbk")} {
			tx := t.begin(pool, nil)
			t.expect(errOf(tx.Exec(t.deposit())), nil)
			t.expectWith(t.lock(tx, name, holdfast.Wait(0)), holdfast.ErrBusy, name)
			t.expect(tx.Commit(), nil)
		}
		t.expectBalance(3)
	})
}

// crossing returns work for two transactions, whose first runs each lock one name and then want the other's.
func (t trial) crossing() func(int, *sql.Tx) error {
	var runs atomic.Int32
	var bothHaveOne sync.WaitGroup
	bothHaveOne.Add(2)
	return func(side int, tx *sql.Tx) error {
		return holdfast.LockIn(ctx, t.server.adaptTx(tx), []string{fmt.Sprint(t.name, "/", side)}, func() error {
			if runs.Add(1) <= 2 {
				bothHaveOne.Done()
				bothHaveOne.Wait()
			}
			if err := t.lock(tx, fmt.Sprint(t.name, "/", 1-side), holdfast.Wait(patience)); err != nil {
				return err
			}
			return errOf(tx.Exec(t.deposit()))
		})
	}
}

func TestLockInEndsOneOfTwoCrossedTransactions(t *testing.T) {
	forEachServer(t, func(t trial) {
		work, pool := t.crossing(), t.openPool()
		err := together(2, func(side int) error {
			tx := t.begin(pool, readCommitted)
			return errors.Join(work(side, tx), tx.Commit())
		})
		t.expect(err, holdfast.ErrRetry)
		t.expect(err, sql.ErrTxDone)
		t.expectBalance(1)
		t.expectNoPermission(pool)

		work = t.crossing()
		db := holdfast.FromSQL(pool, t.server.dialect(), readCommitted)
		t.expect(together(2, func(side int) error {
			crossed := func(_ context.Context, tx *sql.Tx) error { return work(side, tx) }
			key := holdfast.Key(fmt.Sprint(t.name, "/", side))
			return holdfast.Transact(ctx, nil, db, nil, crossed, key, holdfast.Retries(5))
		}), nil)
		t.expectBalance(3)
	})
}

func TestLockInCombinesWithAKeyAtTheDefaultIsolation(t *testing.T) {
	forEachServer(t, func(t trial) {
		l, db := must(openSQL(t.server)), t.database()
		work := func(ctx context.Context, tx *sql.Tx) error {
			return holdfast.LockIn(ctx, l.adaptTx(tx), t.names, func() error {
				return l.write(ctx, tx, account{t.name, must(l.read(ctx, tx, t.name)).Balance + 1})
			})
		}
		t.expect(together(24, func(i int) error {
			return holdfast.Transact(ctx, nil, db, nil, work, holdfast.Key(fmt.Sprint(t.name, "/", i/2)))
		}), nil)
		t.expectBalance(12)
	})
}

func TestLockInRefusesASnapshotThatHasMissedAHolder(t *testing.T) {
	forEachServer(t, func(t trial) {
		tx := t.begin(t.judge, &sql.TxOptions{Isolation: sql.LevelRepeatableRead})
		t.expect(tx.QueryRow("SELECT COUNT(*) FROM account").Scan(new(int)), nil)
		t.expect(t.hold(t.name).Commit(), nil)
		t.expectWith(t.lock(tx, t.name), holdfast.ErrRetry, "snapshot")
	})
}

func TestLockInKeepsTheStampOfItsOwnGuard(t *testing.T) {
	forEachServer(t, func(t trial) {
		grant := must(t.store.Lock(ctx, t.name))
		for i := 0; i < 2; i++ {
			tx := t.begin(t.judge, nil)
			t.expect(errors.Join(grant.Guard(ctx, t.server.adaptTx(tx)), t.lock(tx, t.name), tx.Commit()), nil)
		}
		other := t.begin(t.judge, nil)
		t.expect(errors.Join(t.lock(other, t.name), other.Commit()), nil)
		t.expect(grant.Guard(ctx, t.server.adaptTx(t.begin(t.judge, nil))), holdfast.ErrStale)
	})
}

func TestLockInStopsWaitingWhenItsContextEnds(t *testing.T) {
	forEachServer(t, func(t trial) {
		t.hold(t.name)
		for _, driver := range []string{"pgx", "postgres"} {
			pool := t.openPoolOf(driver)
			tx := t.begin(pool, nil)
			brief, cancel := context.WithTimeout(ctx, 100*time.Millisecond)
			defer cancel()
			t.expect(holdfast.LockIn(brief, t.server.adaptTx(tx), t.names, nil), context.DeadlineExceeded)
			t.expect(tx.Commit(), sql.ErrTxDone)
			t.expectNoPermission(pool)
		}
	})
}

func TestLockInFailsIfItsWorkEndsTheTransaction(t *testing.T) {
	forEachServer(t, func(t trial) {
		for _, driver := range []string{"pgx", "postgres"} {
			for _, end := range []func(*sql.Tx) error{
				(*sql.Tx).Commit,
				(*sql.Tx).Rollback,
				func(tx *sql.Tx) error { return errOf(tx.Exec("ROLLBACK")) },
				func(tx *sql.Tx) error { return errOf(tx.Exec("COMMIT AND CHAIN")) },
			} {
				tx := t.begin(t.openPoolOf(driver), nil)
				err := holdfast.LockIn(t.cancellable(), t.server.adaptTx(tx), t.names, func() error { return end(tx) })
				t.expect(err, holdfast.ErrTransaction)
				t.expect(tx.Commit(), sql.ErrTxDone)
			}
		}
	})
}

func (t trial) cancellable() context.Context {
	request, cancel := context.WithCancel(ctx)
	t.Cleanup(cancel)
	return request
}

func TestLockInHasNoSuccessWithoutItsProofOnPgx(t *testing.T) {
	onPostgres(t, func(t trial) {
		for _, mistake := range []func(pgx.Tx){
			func(tx pgx.Tx) { _, _ = tx.Exec(ctx, "SELECT 1 / 0") },
			func(tx pgx.Tx) { tx.QueryRow(ctx, "SELECT 7") },
			func(tx pgx.Tx) { tx.Conn().Close(ctx) },
		} {
			tx := must(t.openPgx().Begin(ctx))
			work := func() error { must(tx.Exec(ctx, t.deposit())); mistake(tx); return nil }
			t.expect(holdfast.LockIn(ctx, holdfast.Pgx(tx), t.names, work), holdfast.ErrTransaction)
			t.expect(tx.Commit(ctx), pgx.ErrTxClosed)
		}
		t.expectBalance(0)
	})
}

func TestACutConnectionIsUnreachable(t *testing.T) {
	forEachServer(t, func(t trial) {
		query, kill := "SELECT pg_backend_pid()", "SELECT pg_terminate_backend(%d, 60000)"
		if t.server.isMySQL {
			query, kill = "SELECT CONNECTION_ID()", "KILL %d"
		}
		cut := func(tx *sql.Tx) error {
			var id int
			t.expect(tx.QueryRow(query).Scan(&id), nil)
			t.run(kill, id)
			return nil
		}
		for _, driver := range []string{"pgx", "postgres"} {
			first, second := t.begin(t.openPoolOf(driver), nil), t.begin(t.openPoolOf(driver), nil)
			err := holdfast.LockIn(ctx, t.server.adaptTx(first), t.names, func() error { return cut(first) })
			t.expect(err, holdfast.ErrUnreachable)
			_, err = holdfast.OnceIn(ctx, t.server.adaptTx(second), t.name, func() ([]byte, error) { return nil, cut(second) })
			t.expect(err, holdfast.ErrUnreachable)
		}
	})
}

func TestLockInTakesOver(t *testing.T) {
	forEachServer(t, func(t trial) {
		t = t.inNewDatabase("")
		t.expect(holdfast.InstallGuardsWith(ctx, t.database(), holdfast.InstallOptions{TakeOver: time.Second}), nil)
		waiters := []waiter{t.waiterWithOption(t.openPool(), patience)}
		if t.server.isMySQL {
			waiters = t.waitersOnMySQL()
			t.hold(t.name)
			t.expectWith(t.lock(t.begin(t.judge, nil), t.name, holdfast.Wait(0)), holdfast.ErrBusy, "TakeOverThrough")
		}
		unwanted := t.hold("unwanted")
		t.expect(together(len(waiters), func(i int) error {
			silent := t.hold(fmt.Sprint(i))
			if err := waiters[i](fmt.Sprint(i)); err != nil || silent.Commit() == nil {
				return fmt.Errorf("waiter %d has not ended the holder: %v", i, err)
			}
			return nil
		}), nil)
		t.expect(unwanted.Commit(), nil)
	})
}

type waiter func(name string) error

func (t trial) waiterInTransact(db holdfast.Database[*sql.Tx], wait time.Duration) waiter {
	return func(name string) error {
		return holdfast.Transact(ctx, nil, db, nil, func(ctx context.Context, tx *sql.Tx) error {
			return holdfast.LockIn(ctx, t.server.adaptTx(tx), []string{name}, nil, holdfast.Wait(wait))
		}, holdfast.Key(fmt.Sprint(name, "/", lastTrial.Add(1))))
	}
}

func (t trial) waiterWithOption(pool *sql.DB, wait time.Duration) waiter {
	return func(name string) error {
		tx := t.begin(pool, nil)
		return errors.Join(t.lock(tx, name, holdfast.Wait(wait), holdfast.TakeOverThrough(pool)), tx.Commit())
	}
}

func waiterWithGorm(orm *gorm.DB, wait time.Duration) waiter {
	return func(name string) error {
		return orm.Transaction(func(tx *gorm.DB) error {
			return holdfast.LockIn(ctx, holdfast.Gorm(tx), []string{name}, nil, holdfast.Wait(wait))
		})
	}
}

// waitersOnMySQL each fill their pool, except for the first, which therefore passes in one call.
func (t trial) waitersOnMySQL() []waiter {
	orm := t.openGorm(gorm.Config{})
	must(orm.DB()).SetMaxOpenConns(1)
	plain := func() holdfast.Database[*sql.Tx] { return holdfast.FromSQL(t.openPoolOfOne(), holdfast.MySQLDialect) }
	return []waiter{
		t.waiterWithOption(t.openPool(), 3*time.Second),
		t.waiterWithOption(t.openPoolOfOne(), 0).repeat,
		waiterWithGorm(orm, time.Second).repeat,
		t.waiterInTransact(plain(), time.Second).repeat,
		t.waiterInTransact(hidePool(t.openPoolOfOne()), time.Second).repeat,
		t.waiterThatCommits(plain()).repeat,
		t.waiterThatCommits(hidePool(t.openPoolOfOne())).repeat,
		waiterWithDeadline(plain()).repeat,
	}
}

func (t trial) waiterThatCommits(db holdfast.Database[*sql.Tx]) waiter {
	return func(name string) (err error) {
		errOfCommit := holdfast.Transact(ctx, nil, db, nil, func(_ context.Context, tx *sql.Tx) error {
			err = t.lock(tx, name, holdfast.Wait(time.Second))
			return nil
		}, holdfast.Key(fmt.Sprint(name, "/", lastTrial.Add(1))))
		if errOfCommit != nil {
			return errOfCommit
		}
		return err
	}
}

func waiterWithDeadline(db holdfast.Database[*sql.Tx]) waiter {
	return func(name string) error {
		brief, cancel := context.WithTimeout(ctx, time.Second)
		defer cancel()
		return holdfast.Transact(brief, nil, db, nil, func(ctx context.Context, tx *sql.Tx) error {
			return holdfast.LockIn(ctx, holdfast.MySQL(tx), []string{name}, nil)
		}, holdfast.Key(fmt.Sprint(name, "/", lastTrial.Add(1))))
	}
}

func hidePool(pool *sql.DB) holdfast.Database[*sql.Tx] {
	hidden := holdfast.FromSQL(pool, holdfast.MySQLDialect)
	begin := hidden.Begin
	hidden.Begin = func(ctx context.Context) (*sql.Tx, holdfast.Session, error) {
		tx, session, err := begin(ctx)
		return tx, struct{ holdfast.Session }{session}, err
	}
	return hidden
}

func (w waiter) repeat(name string) error {
	for began := time.Now(); ; {
		err := w(name)
		if !errors.Is(err, holdfast.ErrBusy) && !errors.Is(err, context.DeadlineExceeded) || time.Since(began) > patience {
			return err
		}
	}
}
