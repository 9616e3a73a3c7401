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
			t.expect(holdfast.Transact(ctx, nil, db, nil, func(ctx context.Context, tx *sql.Tx) error {
				bare := func() error { return holdfast.LockIn(ctx, t.server.adaptTx(tx), t.names, nil) }
				t.expect(holdfast.LockIn(ctx, t.server.adaptTx(tx), []string{"other"}, bare), nil)
				t.expect(errOf(tx.Exec(t.deposit())), nil)
				return outcome
			}, holdfast.Key(t.name)), outcome)
			t.expectNoPermission(pool)
		}
		t.expectBalance(2)
		if t.server.isMySQL {
			t.checkThatEachEndingRevokes(pool)
			t.checkThatTransactKeepsOnlyItsOwn(db)
			t.checkThatTheNextCallRevokesAfterACancelledTransaction(pool)
			t.checkThatAKnownPoolIsRevokedAfterACancelledTransaction(pool)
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
	cancelled, cancel := context.WithCancel(ctx)
	defer cancel()
	under := func(work func() error) (err error) {
		defer func() {
			if reason := recover(); reason != nil {
				err = reason.(error)
			}
			t.expectRefusal(tx)
		}()
		return holdfast.LockIn(cancelled, holdfast.MySQL(tx), t.names, work)
	}
	t.expect(under(nil), nil)
	t.expect(under(func() error { return io.EOF }), io.EOF)
	t.expect(under(func() error { panic(io.EOF) }), io.EOF)
	t.expect(under(func() error { cancel(); return cancelled.Err() }), context.Canceled)
	t.expect(tx.Rollback(), nil)
	t.expectNoPermission(pool)
}

func (t trial) checkThatTransactKeepsOnlyItsOwn(db holdfast.Database[*sql.Tx]) {
	t.expect(holdfast.Transact(ctx, nil, db, nil, func(ctx context.Context, tx *sql.Tx) error {
		other := t.begin(t.judge, nil)
		t.expect(holdfast.LockIn(ctx, holdfast.MySQL(other), t.names, nil), nil)
		t.expectRefusal(other)
		t.expect(other.Rollback(), nil)

		t.expect(errOf(holdfast.OnceIn(ctx, holdfast.MySQL(tx), "inner", func() ([]byte, error) {
			t.expect(holdfast.LockIn(ctx, holdfast.MySQL(tx), t.names, nil), nil)
			return nil, io.EOF
		})), io.EOF)
		t.expectRefusal(tx)
		return nil
	}, holdfast.Key("outer")), nil)
}

func (t trial) checkThatTheNextCallRevokesAfterACancelledTransaction(pool *sql.DB) {
	cancelled, cancel := context.WithCancel(ctx)
	defer cancel()
	tx := must(pool.BeginTx(cancelled, nil))
	t.expect(holdfast.LockIn(cancelled, holdfast.MySQL(tx), t.names, func() error {
		cancel()
		next := t.begin(pool, nil)
		t.expect(t.lock(next, "other"), nil)
		t.expectRefusal(next)
		return next.Commit()
	}), context.Canceled)
	t.expectNoPermission(pool)
}

func (t trial) checkThatAKnownPoolIsRevokedAfterACancelledTransaction(pool *sql.DB) {
	cancelled, cancel := context.WithCancel(ctx)
	defer cancel()
	tx := must(pool.BeginTx(cancelled, nil))
	t.expect(holdfast.LockIn(cancelled, holdfast.MySQL(tx), t.names, func() error {
		cancel()
		return pool.Ping() // which waits until the connection is back
	}, holdfast.TakeOverThrough(pool)), context.Canceled)
	t.expect(eventually(func() error {
		time.Sleep(200 * time.Millisecond) // only an idle connection is reached
		return pool.QueryRow("SELECT 1 FROM DUAL WHERE @holdfast_passed IS NULL").Scan(new(int))
	}), nil)
}
