// SPDX-License-Identifier: MIT

package holdfast

import (
	"context"
	"database/sql"
	"reflect"
	"time"
)

// FromGorm adapts a *gorm.DB on PostgreSQL, MySQL or MariaDB. The work gets a *gorm.DB that is inside the transaction
// and has the work's context. The options, if given, apply to each transaction. The work may call that handle's
// Transaction, which sets a savepoint.
//
// If the work leaves an error in that handle's Error field, the call rolls back and returns it. A call returns
// [ErrTransaction] if db is itself a transaction, comes from db.Connection, or is in DryRun mode.
func FromGorm[T gormDB[T]](db T, options ...*sql.TxOptions) Database[T] {
	return Database[T]{
		Dialect: gormDialect(db),
		Begin: func(ctx context.Context) (T, Session, error) {
			return beginGorm(ctx, db, options)
		},
		Exec: func(ctx context.Context, statement string) error {
			_, err := withoutPreparing(gormConnPool(db)).ExecContext(ctx, statement)
			return err
		},
		checkHandle: func() error {
			if err := checkGormPool(db); err != nil {
				return err
			}
			return checkTxOptions(len(options))
		},
		timeout: unsafeGormTimeout(db),
		wrapWork: func(ctx context.Context, tx T, work func(T) error) error {
			handle := tx.WithContext(ctx)
			if err := work(handle); err != nil {
				return err
			}
			return gormError(handle)
		},
	}
}

// Gorm adapts a *gorm.DB that is inside a transaction, from db.Begin or db.Transaction, for [LockIn], [OnceIn] and
// [Grant.Guard]. They return [ErrTransaction] if it is not inside one.
func Gorm[T gormDB[T]](tx T) Tx {
	if err := checkGorm(tx); err != nil {
		return Tx{err: err}
	}
	inner, err := gormTransaction(tx)
	if err != nil {
		return Tx{err: err}
	}
	adapted := adapt(inner, gormDialect(tx) == MySQLDialect, inner.ExecContext, inner.QueryRowContext, inner.Rollback)
	adapted.pool = tx.DB
	return adapted
}

type gormDB[T any] interface {
	Begin(...*sql.TxOptions) T
	DB() (*sql.DB, error)
	Name() string // of the dialector
	WithContext(context.Context) T
}

func beginGorm[T gormDB[T]](ctx context.Context, db T, options []*sql.TxOptions) (tx T, session Session, err error) {
	begin := func(handle T) (sqlTx, error) {
		tx = handle.Begin(options...)
		if err := gormError(tx); err != nil {
			return nil, err
		}
		return gormTransaction(tx)
	}
	pool, isPlain := plainPool(gormConnPool(db))
	if !isPlain {
		session, err = beginUnreserved(ctx, pluginPool(db), func() (sqlTx, error) { return begin(db.WithContext(ctx)) })
		return tx, session, err
	}
	session, err = beginReserved(ctx, pool, gormDialect(db), func() (*sql.Conn, sqlTx, error) {
		conn, err := pool.Conn(ctx)
		if err != nil {
			return nil, nil, err
		}
		handle := db.WithContext(ctx) // it has a Statement of its own
		replacePool(field(reflect.ValueOf(handle), "Statement"), gormConn{conn, pool})
		inner, err := begin(handle)
		return conn, inner, err
	})
	return tx, session, err
}

// plainPool returns the *sql.DB of a handle, unless a plugin has wrapped it.
func plainPool(pool any) (*sql.DB, bool) {
	for typeName(pool) == "*gorm.PreparedStmtDB" {
		pool, _ = fieldAs[any](pool, "ConnPool")
	}
	plain, ok := pool.(*sql.DB)
	return plain, ok
}

// unsafeGormTimeout returns GORM's limit for a transaction, if Transact must apply it. Behind a plugin, the connection
// is not ours, so GORM's rollback would return it to the pool with MySQL's permission to write.
func unsafeGormTimeout[T gormDB[T]](db T) time.Duration {
	if _, isPlain := plainPool(gormConnPool(db)); isPlain || gormDialect(db) != MySQLDialect {
		return 0
	}
	timeout, _ := fieldAs[time.Duration](db, "DefaultTransactionTimeout")
	return timeout
}

// pluginPool returns the *sql.DB behind a plugin's own pool, or nil if there is none.
func pluginPool[T gormDB[T]](db T) sqlPool {
	if pool, err := db.DB(); err == nil {
		return pool
	}
	return nil
}

// A gormConn is a connection through which a handle's method DB still finds the pool.
type gormConn struct {
	*sql.Conn
	pool *sql.DB
}

func (c gormConn) GetDBConn() (*sql.DB, error) { return c.pool, nil }

// replacePool puts conn in the place of the *sql.DB in owner.ConnPool, as GORM's Connection does. It keeps the wrappers
// of the PrepareStmt mode, but copies them, since all handles share them.
func replacePool(owner reflect.Value, conn gormConn) {
	slot := field(owner, "ConnPool")
	if _, isPool := slot.Interface().(*sql.DB); isPool {
		slot.Set(reflect.ValueOf(conn))
		return
	}
	slot.Set(shallowCopy(slot.Elem()))
	replacePool(slot, conn)
}

func gormDialect(db interface{ Name() string }) Dialect {
	if db.Name() == "postgres" {
		return PostgresDialect
	}
	return Dialect(db.Name())
}

func gormError(db any) error {
	err, _ := fieldAs[error](db, "Error")
	return err
}

// gormConnPool returns the pool, connection or transaction to which a handle sends its statements.
func gormConnPool(db any) sqlExecer {
	pool, _ := fieldAs[sqlExecer](db, "Statement", "ConnPool")
	return pool
}

// withoutPreparing removes the wrappers of GORM's PrepareStmt mode. They would prepare each of our statements and
// keep it, and MySQL cannot prepare a savepoint or a CREATE PROCEDURE at all.
func withoutPreparing(pool sqlExecer) sqlExecer {
	var inner sqlExecer
	if _, isPreparedTx := fieldAs[any](pool, "PreparedStmtDB"); isPreparedTx {
		inner, _ = fieldAs[sqlExecer](pool, "Tx")
	} else if _, isPreparedDB := fieldAs[any](pool, "Stmts"); isPreparedDB {
		inner, _ = fieldAs[sqlExecer](pool, "ConnPool")
	}
	if inner == nil {
		return pool
	}
	return withoutPreparing(inner)
}

func gormTransaction(tx any) (sqlTx, error) {
	inner, ok := withoutPreparing(gormConnPool(tx)).(sqlTx)
	if !ok {
		return nil, fail("HF_ETRANSACTION", "the *gorm.DB is not inside a transaction; "+
			"pass the one that db.Begin returns, or that db.Transaction gives to its function")
	}
	return inner, nil
}

// checkGorm refuses a handle on which GORM would skip the work's statements, or which has no guards.
func checkGorm[T gormDB[T]](db T) error {
	if err := gormError(db); err != nil {
		return fail("HF_ETRANSACTION", "the *gorm.DB has an earlier error, so pass a fresh one: %w", err)
	}
	if isDryRun, _ := fieldAs[bool](db, "DryRun"); isDryRun {
		return fail("HF_ETRANSACTION", "the *gorm.DB is in DryRun mode, and would skip the work; pass a normal one")
	}
	if dialect := gormDialect(db); dialect != PostgresDialect && dialect != MySQLDialect {
		return fail("HF_ETRANSACTION", "GORM's dialector %q is unknown; use postgres or mysql", dialect)
	}
	return nil
}

// checkGormPool also refuses a handle that may be inside a transaction.
func checkGormPool[T gormDB[T]](db T) error {
	if err := checkGorm(db); err != nil {
		return err
	}
	switch withoutPreparing(gormConnPool(db)).(type) {
	case nil:
		return fail("HF_ETRANSACTION", "the %T has no Statement.ConnPool; pass the *gorm.DB of gorm.Open", db)
	case sqlTx:
		return fail("HF_ETRANSACTION", "the *gorm.DB is inside a transaction; "+
			"pass the one of gorm.Open, or use LockIn and OnceIn in the open transaction")
	case *sql.Conn:
		return fail("HF_ETRANSACTION", "the *gorm.DB is a single connection, which may be inside a transaction; "+
			"pass the one of gorm.Open")
	}
	return nil
}
