// SPDX-License-Identifier: MIT

package main

import (
	"context"
	"database/sql"
	"errors"
	"testing"

	"github.com/jmoiron/sqlx"
	"gorm.io/gorm"
	"holdfast"
)

func TestNoPooledConnectionKeepsThePermissionToWrite(t *testing.T) {
	onMySQL(t, func(t trial) {
		pool := t.openPool()
		plain := holdfast.FromSQL(pool, holdfast.MySQLDialect)
		leaveEachWay(t, pool, plain, func(tx *sql.Tx) { _ = tx.Commit() })
		leaveEachWay(t, pool, plain, func(tx *sql.Tx) { must(tx.Query("SELECT 1")) }) // the rows stay open
		leaveEachWay(t, pool, holdfast.FromSqlx(sqlx.NewDb(pool, "mysql"), holdfast.MySQLDialect),
			func(tx *sqlx.Tx) { _ = tx.Rollback() })
		leaveEachWay(t, pool, watch(hideType(plain, sqlLibrary{}), func(string) {}), func(send) {})
		leaveEachWay(t, pool, holdfast.FromSqlx(&struct{ *sqlx.DB }{sqlx.NewDb(pool, "mysql")}, holdfast.MySQLDialect),
			func(tx *sqlx.Tx) { tx.MustExec("ROLLBACK") })
		for _, isPrepared := range []bool{false, true} {
			orm := t.openGorm(gorm.Config{PrepareStmt: isPrepared})
			leaveEachWay(t, must(orm.DB()), holdfast.FromGorm(orm), func(tx *gorm.DB) { tx.Rollback() })
		}
	})
}

func leaveEachWay[T any](t trial, pool *sql.DB, db holdfast.Database[T], misuse func(T)) {
	pool.SetMaxOpenConns(1)
	brief, cancel := context.WithCancel(ctx)
	defer cancel()
	for way, leave := range []func(T) error{
		func(T) error { return nil },
		func(T) error { return errApplication },
		func(T) error { panic(errApplication) },
		func(tx T) error { misuse(tx); return errApplication },
		func(tx T) error { misuse(tx); return nil },
		func(T) error { cancel(); return nil },
	} {
		func() {
			defer func() { _ = recover() }()
			_ = holdfast.Transact(brief, t.store, db, t.names, func(_ context.Context, tx T) error { return leave(tx) })
		}()
		if mayWrite(t, pool) {
			t.Errorf("way %d out of a %T has left the permission", way, db)
		}
	}
	t.expect(brief.Err(), context.Canceled) // the work has run
}

func mayWrite(t trial, db interface{ QueryRow(string, ...any) *sql.Row }) (may bool) {
	t.expect(db.QueryRow("SELECT @holdfast_passed IS NOT NULL").Scan(&may), nil)
	return may
}

func TestDeadConnectionsOfThePoolAreSkipped(t *testing.T) {
	onPostgres(t, func(t trial) {
		pool := t.openPoolOf("postgres") // lib/pq notices a dead connection only when it uses it
		pool.SetMaxIdleConns(poolSize)
		var conns []*sql.Conn
		for len(conns) < poolSize {
			conns = append(conns, must(pool.Conn(ctx)))
		}
		for _, conn := range conns {
			var pid int
			t.expect(errors.Join(conn.QueryRowContext(ctx, "SELECT pg_backend_pid()").Scan(&pid), conn.Close()), nil)
			t.run("SELECT pg_terminate_backend(%d, %d)", pid, patience.Milliseconds())
		}
		t.expect(holdfast.Transact(ctx, t.store, holdfast.FromSQL(pool, t.server.dialect()), t.names, nothing), nil)
	})
}

func TestGormKeepsItsPool(t *testing.T) {
	forEachGorm(t, func(t trial, db *gorm.DB) {
		work := func(_ context.Context, tx *gorm.DB) error {
			_, isPrepared := tx.Statement.ConnPool.(*gorm.PreparedStmtTX)
			if must(tx.DB()) != must(db.DB()) || isPrepared != db.PrepareStmt {
				t.Errorf("the work has a %T, or another pool", tx.Statement.ConnPool)
			}
			return tx.Exec(t.deposit()).Error
		}
		for i := 0; i <= poolSize; i++ {
			t.expect(holdfast.Transact(ctx, t.store, holdfast.FromGorm(db), t.names, work), nil)
			t.expect(db.Exec(t.deposit()).Error, nil)
		}
	})
}
