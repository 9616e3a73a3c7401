// SPDX-License-Identifier: MIT

package main

import (
	"context"
	"database/sql"
	"errors"
	"io"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"gorm.io/gorm"
	"holdfast"
)

func (t trial) openPoolOfOne() *sql.DB {
	pool := t.openPool()
	pool.SetMaxOpenConns(1)
	return pool
}

// withProtectedAccount returns the trial in a new database, where an account needs the lock that its id names.
func (t trial) withProtectedAccount() trial {
	t = t.withOwnSchema()
	t.run("CREATE TABLE account (id VARCHAR(64) PRIMARY KEY, balance INT NOT NULL)")
	t.run("INSERT INTO account VALUES ('%s', 0)", t.name)
	if !t.server.isMySQL {
		t.run("SELECT holdfast_protect('account', 'ROW.id')")
		return t
	}
	command := exec.Command(os.Getenv("HOLDFAST_AGENT"), "schema", "--protect", "account", "--lock", "ROW.id", "mysql")
	statements := strings.Split(string(must(command.Output())), " //\n")
	for _, statement := range statements[1 : len(statements)-1] { // without the two that set the delimiter
		t.run("%s", statement)
	}
	return t
}

func (t trial) expectNoPermission(pool *sql.DB) {
	t.Helper()
	for i := 0; t.server.isMySQL && i < pool.Stats().MaxOpenConnections; i++ {
		conn := must(pool.Conn(ctx))
		defer conn.Close()
		var passed string
		t.expect(conn.QueryRowContext(ctx, "SELECT COALESCE(@holdfast_passed, 'none')").Scan(&passed), nil)
		t.expectText(passed, "none")
	}
}

func (t trial) expectRefusal(tx *sql.Tx) {
	t.Helper()
	if _, err := tx.Exec(t.deposit()); err == nil || !strings.Contains(err.Error(), "LK012") {
		t.Fatalf("got %v, want the refusal of a protected table", err)
	}
}

func TestLockInSatisfiesAProtectedTable(t *testing.T) {
	forEachServer(t, func(t trial) {
		t = t.withProtectedAccount()
		pool := t.openPoolOfOne()
		tx := t.begin(pool, nil)
		t.expect(holdfast.LockIn(ctx, t.server.adaptTx(tx), t.names, func() error {
			return errors.Join(t.lock(tx, t.name), t.lock(tx, "other"), errOf(tx.Exec(t.deposit())))
		}), nil)
		t.expect(tx.Commit(), nil)
		t.expectNoPermission(pool)

		db := holdfast.FromSQL(pool, t.server.dialect())
		for _, outcome := range []error{io.EOF, nil} {
			t.expect(holdfast.Transact(ctx, nil, db, nil, func(_ context.Context, tx *sql.Tx) error {
				t.expect(holdfast.LockIn(t.cancellable(), t.server.adaptTx(tx), t.names, func() error {
					return errOf(tx.Exec(t.deposit()))
				}), nil)
				return outcome
			}, holdfast.Key(t.name)), outcome)
			t.expectNoPermission(pool)
		}
		t.expectBalance(2)
		if t.server.isMySQL {
			t.checkThatEachEndingRevokes(pool)
			t.checkThatALockWithoutWorkPermitsNothing(db)
			t.checkThatACancellableContextGetsAdvice(pool)
			t.checkThatACancelledTransactionLeavesNothing(pool)
			t.checkThatAFailedInnerLockKeepsTheConnection(pool)
		}
	})
}

func (t trial) checkThatEachEndingRevokes(pool *sql.DB) {
	tx := t.begin(pool, nil)
	holder := t.hold(t.name)
	t.expect(t.lock(tx, t.name, holdfast.Wait(0)), holdfast.ErrBusy)
	t.expectRefusal(tx)
	t.expect(errors.Join(holder.Commit(), tx.Rollback()), nil)

	tx = t.begin(pool, nil)
	under := func(work func() error) (err error) {
		defer func() {
			if reason := recover(); reason != nil {
				err = reason.(error)
			}
			t.expectRefusal(tx)
		}()
		return holdfast.LockIn(ctx, holdfast.MySQL(tx), t.names, work)
	}
	t.expect(under(nil), nil)
	t.expect(under(func() error { return io.EOF }), io.EOF)
	t.expect(under(func() error { panic(io.EOF) }), io.EOF)
	t.expect(tx.Rollback(), nil)
	t.expectNoPermission(pool)
}

func (t trial) checkThatALockWithoutWorkPermitsNothing(db holdfast.Database[*sql.Tx]) {
	t.expect(holdfast.Transact(ctx, nil, db, nil, func(ctx context.Context, tx *sql.Tx) error {
		t.expect(holdfast.LockIn(ctx, holdfast.MySQL(tx), t.names, nil), nil)
		t.expectRefusal(tx)
		return nil
	}, holdfast.Key("outer")), nil)
}

func (t trial) checkThatACancellableContextGetsAdvice(pool *sql.DB) {
	tx := t.begin(pool, nil)
	defer tx.Rollback()
	var refusal error
	err := holdfast.LockIn(t.cancellable(), holdfast.MySQL(tx), t.names, func() error {
		refusal = errOf(tx.Exec(t.deposit()))
		return refusal
	})
	t.expectWith(err, refusal, "context.WithoutCancel")
}

func (t trial) checkThatACancelledTransactionLeavesNothing(pool *sql.DB) {
	for _, sharesContext := range []bool{true, false} {
		request, cancel := context.WithCancel(ctx)
		defer cancel()
		tx, ofLock, want := must(pool.BeginTx(request, nil)), ctx, holdfast.ErrTransaction
		if sharesContext {
			ofLock, want = request, context.Canceled
		}
		t.expect(holdfast.LockIn(ofLock, holdfast.MySQL(tx), t.names, func() error {
			cancel()
			awaitRelease(pool)
			return nil
		}), want)
		t.expectNoPermission(pool)
	}
}

// awaitRelease waits until a pool of one has a working connection again. The server may be closing the old one.
func awaitRelease(pool *sql.DB) {
	for began := time.Now(); pool.Ping() != nil && time.Since(began) < patience; {
	}
}

func (t trial) checkThatAFailedInnerLockKeepsTheConnection(pool *sql.DB) {
	t.expect(errOf(pool.Exec("SET @is_same = TRUE")), nil)
	tx := t.begin(pool, &sql.TxOptions{Isolation: sql.LevelRepeatableRead})
	t.expect(holdfast.LockIn(ctx, holdfast.MySQL(tx), t.names, func() error {
		t.expect(tx.QueryRow("SELECT COUNT(*) FROM account").Scan(new(int)), nil)
		t.expect(t.hold("missed").Commit(), nil)
		return t.lock(tx, "missed")
	}), holdfast.ErrRetry)
	t.expect(pool.QueryRow("SELECT 1 FROM DUAL WHERE @is_same AND @@completion_type = 'NO_CHAIN'").Scan(new(int)), nil)
	t.expectNoPermission(pool)
}

func TestAFailedOnceInUnderALockKeepsItsError(t *testing.T) {
	onMySQL(t, func(t trial) {
		tx := t.begin(t.judge, nil)
		t.expectWith(holdfast.LockIn(ctx, holdfast.MySQL(tx), t.names, func() error {
			return errOf(holdfast.OnceIn(ctx, holdfast.MySQL(tx), t.name, func() ([]byte, error) {
				return nil, errOf(tx.Exec("DELETE FROM holdfast_done WHERE name = ?", t.name))
			}))
		}), holdfast.ErrTransaction, "its own mark")
	})
}

func TestATimeoutOfAnAdapterLeavesNoPermission(t *testing.T) {
	onMySQL(t, func(t trial) {
		pool := t.openPoolOfOne()
		for _, db := range []holdfast.Database[*sql.Tx]{holdfast.FromSQL(pool, holdfast.MySQLDialect), hidePool(pool)} {
			var timeOut context.CancelFunc
			begin := db.Begin
			db.Begin = func(ctx context.Context) (*sql.Tx, holdfast.Session, error) {
				ctx, timeOut = context.WithCancel(ctx)
				return begin(ctx)
			}
			t.expect(holdfast.Transact(ctx, t.store, db, t.names, func(context.Context, *sql.Tx) error {
				timeOut()
				awaitRelease(pool)
				t.expectNoPermission(pool)
				return nil
			}), holdfast.ErrTransaction)
		}
	})
}

type pluginPool struct{ *sql.DB }

func (p pluginPool) GetDBConn() (*sql.DB, error) { return p.DB, nil }

func TestGormsTimeoutLeavesNoPermissionBehindAPlugin(t *testing.T) {
	onMySQL(t, func(t trial) {
		orm, pool := t.openGorm(gorm.Config{DefaultTransactionTimeout: time.Second}), t.openPoolOfOne()
		orm.Statement.ConnPool = pluginPool{pool}
		t.expect(holdfast.Transact(ctx, t.store, holdfast.FromGorm(orm), t.names, func(context.Context, *gorm.DB) error {
			time.Sleep(1200 * time.Millisecond)
			return nil
		}), context.DeadlineExceeded)
		t.expectNoPermission(pool)
	})
}
