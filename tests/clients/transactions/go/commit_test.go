// SPDX-License-Identifier: MIT

package main

import (
	"context"
	"database/sql"
	"errors"
	"strings"
	"testing"

	"github.com/go-pg/pg/v10"
	_ "github.com/uptrace/bun/driver/pgdriver"
	"holdfast"
)

// bunDriver and go-pg ignore the answer to COMMIT.
const bunDriver = "pg"

type goPgSession struct{ tx *pg.Tx }

func (s goPgSession) Exec(ctx context.Context, statement string) error {
	return errOf(s.tx.ExecContext(ctx, statement))
}

func (s goPgSession) Query(ctx context.Context, statement string) (value string, err error) {
	_, err = s.tx.QueryOneContext(ctx, pg.Scan(&value), statement)
	return value, err
}

func (s goPgSession) Commit(ctx context.Context) error {
	for _, statement := range lateStatements(ctx) {
		_ = s.Exec(ctx, statement)
	}
	return s.tx.CommitContext(ctx)
}

func (s goPgSession) Rollback(ctx context.Context) error { return s.tx.RollbackContext(ctx) }

func (t trial) openGoPg() holdfast.Database[send] {
	db := pg.Connect(must(pg.ParseURL(t.server.dataSource("go-pg"))))
	t.Cleanup(func() { db.Close() })
	begin := func(ctx context.Context) (send, holdfast.Session, error) {
		tx, err := db.BeginContext(ctx)
		return goPgSession{tx}.Exec, goPgSession{tx}, err
	}
	return holdfast.Database[send]{Dialect: holdfast.PostgresDialect, Begin: begin}
}

func (t trial) openDriver(name string) holdfast.Database[send] {
	return hideType(holdfast.FromSQL(t.openPoolOf(name), t.server.dialect()), sqlLibrary{})
}

func (t trial) pay(ctx context.Context, db holdfast.Database[send], options ...holdfast.Option) error {
	work := func(ctx context.Context, tx send) error { return tx(ctx, t.deposit()) }
	return holdfast.Transact(ctx, t.store, db, t.names, work, options...)
}

func TestALateFailureIsNoSuccess(t *testing.T) {
	onPostgres(t, func(t trial) {
		t.server.hasHooks = true
		all := []holdfast.Database[send]{t.openGoPg()}
		for _, driver := range []string{bunDriver, "pgx", "postgres"} {
			all = append(all, t.openDriver(driver))
		}
		for paid, db := range all {
			t.expect(t.pay(withLate(ctx, "SELECT nothing"), db), holdfast.ErrTransaction)
			t.expect(t.pay(withLate(ctx, "ROLLBACK", "BEGIN"), db), holdfast.ErrTransaction)
			t.expect(t.pay(withLate(ctx, "SELECT 1"), db), nil)
			t.expectBalance(paid + 1)
		}
	})
}

func TestAnOwnAdapterNoticesALateRollback(t *testing.T) {
	forEachServer(t, func(t trial) {
		t.server.hasHooks = true
		db := watch(t.openDriver("pgx"), func(string) {})
		t.expect(t.pay(withLate(ctx, "ROLLBACK"), db, holdfast.Key(t.name)), holdfast.ErrTransaction)
		t.expect(t.pay(ctx, db, holdfast.Key(t.name)), nil)
		t.expectBalance(1)
	})
}

func TestAGoroutineRacesWithTheCommit(t *testing.T) {
	forEachServer(t, func(t trial) {
		db, paid := holdfast.FromSQL(t.openPoolOf(bunDriver), t.server.dialect()), 0
		for round := 0; round < 50; round++ {
			ended := make(chan error)
			err := holdfast.Transact(ctx, t.store, db, t.names, func(_ context.Context, tx *sql.Tx) error {
				t.expect(errOf(tx.Exec(t.deposit())), nil)
				go func() { ended <- errOf(tx.Exec("ROLLBACK")) }()
				return nil
			})
			<-ended
			if err == nil {
				paid++
			}
		}
		t.expectBalance(paid)
	})
}

func TestACommitThatCannotBeConfirmedIsUnknown(t *testing.T) {
	forEachServer(t, func(t trial) {
		pool := t.openPool()
		db := watch(hideType(holdfast.FromSQL(pool, t.server.dialect()), sqlLibrary{}), func(step string) {
			if step == "ended" {
				pool.Close()
			}
		})
		t.expect(t.pay(ctx, db, holdfast.Retries(3)), holdfast.ErrCommitUnknown)
		t.expectBalance(1)
	})
}

func TestPlainPgxAsksNoQuestion(t *testing.T) {
	onPostgres(t, func(t trial) {
		conn := t.openPgx()
		t.expect(t.pay(ctx, hideType(holdfast.FromPgx(conn), pgxLibrary{})), nil)
		var last string
		const query = "SELECT query FROM pg_stat_activity WHERE pid = $1"
		t.expect(t.judge.QueryRow(query, conn.PgConn().PID()).Scan(&last), nil)
		t.expectText(strings.ToLower(last), "commit")
	})
}

func TestAConflictIsFoundInAnyDriversJoinedErrors(t *testing.T) {
	onPostgres(t, func(t trial) {
		for _, db := range []holdfast.Database[send]{t.openDriver("pgx"), t.openDriver(bunDriver), t.openGoPg()} {
			t.expect(holdfast.Transact(ctx, t.store, db, t.names, func(ctx context.Context, tx send) error {
				deadlock := tx(ctx, "DO 'BEGIN RAISE deadlock_detected; END'")
				return errors.Join(tx(ctx, "SELECT 1"), deadlock)
			}), holdfast.ErrRetry)
		}
	})
}

func TestACommitInOneStepWithoutAnAnswerIsUnknown(t *testing.T) {
	onMySQL(t, func(t trial) {
		t = t.inNewDatabase("")
		db := t.database()
		t.expect(holdfast.InstallGuards(ctx, db), nil)
		t.run("DROP PROCEDURE holdfast_commit")
		t.run("CREATE PROCEDURE holdfast_commit(nonce BLOB, result BLOB) " +
			"BEGIN CALL holdfast_end(nonce, result, FALSE); COMMIT; KILL CONNECTION_ID(); DO SLEEP(1); END")
		err := holdfast.Transact(ctx, nil, db, nil, nothing, holdfast.Key(t.name), holdfast.Retries(3))
		t.expect(err, holdfast.ErrCommitUnknown)
		t.expectText(t.transactOnce(t.judge, t.name, "again"), "")
	})
}
