// SPDX-License-Identifier: MIT

package main

import (
	"bytes"
	"compress/gzip"
	"context"
	"database/sql"
	"errors"
	"fmt"
	"io"
	"net/url"
	"os"
	"strings"
	"testing"

	"holdfast"
)

// withOwnSchema returns the trial in a new database that has the guards.
func (t trial) withOwnSchema() trial {
	t = t.inNewDatabase("")
	t.expect(holdfast.InstallGuards(ctx, t.database()), nil)
	return t
}

// openPoolOfUser returns a pool of a new account. Each grant is a statement up to its TO.
func (t trial) openPoolOfUser(grants ...string) *sql.DB {
	t.run("CREATE USER %s", t.name)
	owner := t
	t.Cleanup(func() {
		if !owner.server.isMySQL {
			owner.run("DROP OWNED BY %s", owner.name)
		}
		owner.run("DROP USER %s", owner.name)
	})
	for _, grant := range grants {
		t.run("%s TO %s", grant, t.name)
	}
	t.server = t.server.withPath(t.server.url.Path)
	t.server.url.User = url.User(t.name)
	return t.openPoolOfOne()
}

// expectEachCallToFail also checks that no call runs its work, or leaves a lock or a permission behind.
func (t trial) expectEachCallToFail(pool *sql.DB, advice ...string) {
	t.Helper()
	db := holdfast.FromSQL(pool, t.server.dialect())
	work := func() error { t.Error("the work has run"); return nil }
	transact := func(context.Context, *sql.Tx) error { return work() }
	inTx := func(call func(holdfast.Tx) error) error {
		tx := t.begin(pool, nil)
		defer tx.Rollback()
		return call(t.server.adaptTx(tx))
	}
	guard := func(tx holdfast.Tx) error {
		grant := must(t.store.Lock(ctx, t.name, holdfast.Wait(0)))
		defer grant.Unlock()
		return grant.Guard(ctx, tx)
	}
	once := func(tx holdfast.Tx) error {
		return errOf(holdfast.OnceIn(ctx, tx, t.name, func() ([]byte, error) { return nil, work() }))
	}
	for _, err := range []error{
		holdfast.Transact(ctx, t.store, db, t.names, transact),
		holdfast.Transact(ctx, nil, db, nil, transact, holdfast.Key(t.name)),
		inTx(guard),
		inTx(once),
		inTx(func(tx holdfast.Tx) error { return holdfast.LockIn(ctx, tx, t.names, work) }),
	} {
		for _, words := range advice {
			t.expectWith(err, holdfast.ErrTransaction, words)
		}
	}
	t.expectNoPermission(pool)
}

func TestAMissingRoutineAsksForTheInstaller(t *testing.T) {
	forEachServer(t, func(t trial) {
		t = t.withOwnSchema()
		if t.server.isMySQL {
			for _, routine := range []string{"begin", "join", "open", "begin_work"} {
				t.run("DROP PROCEDURE holdfast_%s", routine)
			}
		} else {
			t.run("DROP FUNCTION holdfast_open, holdfast_join, holdfast_begin_work")
		}
		pool := t.openPoolOfOne()
		command := fmt.Sprint("holdfast schema --guards ", t.server.dialect())
		t.expectEachCallToFail(pool, "owner", "InstallGuards", command)
		t.expect(holdfast.InstallGuards(ctx, t.database()), nil)
		t.expectText(t.onceIn(pool, t.name, "first"), "first")
		t.expect(holdfast.Transact(ctx, t.store, holdfast.FromSQL(pool, t.server.dialect()), t.names, nothing), nil)
	})
}

func TestADeniedRoutineAsksForAGrant(t *testing.T) {
	onMySQL(t, func(t trial) {
		pool := t.openPoolOfUser("GRANT EXECUTE ON PROCEDURE holdfast_lock")
		t.expectEachCallToFail(pool, "grant", "docs/operation/schema.md")
	})
}

func TestACommitWithoutItsConfirmingRoutineAsksForTheInstaller(t *testing.T) {
	onMySQL(t, func(t trial) {
		t = t.withOwnSchema()
		t.run("DROP PROCEDURE holdfast_confirm")
		err := holdfast.Transact(ctx, t.store, hidePool(t.openPool()), t.names, nothing)
		t.expectWith(err, holdfast.ErrCommitUnknown, "InstallGuards")
		if known := new(holdfast.Error); !errors.As(err, &known) || known.Code != "HF_EINDOUBT" ||
			errors.Is(err, holdfast.ErrTransaction) {
			t.Fatalf("%v has another code", err)
		}
	})
}

func TestAGuardWithoutTheRoutineOfTakeOverIsBusy(t *testing.T) {
	onMySQL(t, func(t trial) {
		t = t.withOwnSchema()
		t.run("DROP PROCEDURE holdfast_end_silent")
		t.hold(t.name)
		err := must(t.store.Lock(ctx, t.name)).Guard(ctx, holdfast.MySQL(t.begin(t.judge, nil)))
		t.expect(err, holdfast.ErrBusy)
	})
}

func TestTheInstallerReplacesOutdatedProcedures(t *testing.T) {
	onMySQL(t, func(t trial) {
		t = t.inNewDatabase("")
		packed := must(os.ReadFile("../../../compat/stored/schemas/guards-mysql-0.9.0.gz"))
		script := string(must(io.ReadAll(must(gzip.NewReader(bytes.NewReader(packed))))))
		statements, pool := strings.Split(script, " //\n"), t.openPoolOfOne()
		for _, statement := range statements[1 : len(statements)-1] { // without the two that set the delimiter
			t.expect(errOf(pool.Exec(statement)), nil)
		}
		db := holdfast.FromSQL(pool, holdfast.MySQLDialect)
		t.expect(holdfast.InstallGuards(ctx, db), nil)
		t.expect(holdfast.Transact(ctx, t.store, db, t.names, func(ctx context.Context, tx *sql.Tx) error {
			return holdfast.LockIn(ctx, holdfast.MySQL(tx), t.names, func() error { return nil })
		}, holdfast.Key(t.name)), nil)
	})
}

func TestOnlyTheOwnerInstallsWhatIsMissing(t *testing.T) {
	forEachServer(t, func(t trial) {
		t = t.withOwnSchema()
		grant, drop := "GRANT SELECT, INSERT, UPDATE ON holdfast_guards, holdfast_done", "DROP FUNCTION holdfast_open"
		if t.server.isMySQL {
			grant, drop = "GRANT EXECUTE, SELECT ON "+t.name+".*", "DROP PROCEDURE holdfast_begin_work"
		}
		db := holdfast.FromSQL(t.openPoolOfUser(grant), t.server.dialect())
		t.expect(holdfast.InstallGuards(ctx, db), nil)
		t.run("%s", drop)
		t.expectWith(holdfast.InstallGuards(ctx, db), holdfast.ErrTransaction, "the schema's owner must")
	})
}
