// SPDX-License-Identifier: MIT

package holdfast

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"reflect"
	"sync"
)

// FromSQL adapts a pool of database/sql, so that the work gets a *sql.Tx. The options, if given, apply to each
// transaction.
//
// If a tracer such as otelsql wraps pgx's driver, add default_query_exec_mode=exec to the database's URL. Otherwise pgx
// prepares and caches each of Holdfast's three statements, which costs three more round trips.
//
// There is no adapter for a *sql.Conn, because it does not tell whether it is inside a transaction.
func FromSQL(db *sql.DB, dialect Dialect, options ...*sql.TxOptions) Database[*sql.Tx] {
	return fromPool(db, dialect, options, func(ctx context.Context) (tx *sql.Tx, session Session, err error) {
		session, err = beginReserved(ctx, db, dialect, func() (*sql.Conn, sqlTx, error) {
			conn, err := db.Conn(ctx)
			if err == nil {
				tx, err = conn.BeginTx(ctx, firstOrZero(options))
			}
			return conn, tx, err
		})
		return tx, session, err
	})
}

type sqlExecer interface {
	ExecContext(context.Context, string, ...any) (sql.Result, error)
}

type sqlQuerier interface {
	sqlExecer
	QueryRowContext(context.Context, string, ...any) *sql.Row
}

type sqlTx interface {
	sqlQuerier
	Commit() error
	Rollback() error
}

type sqlPool interface {
	sqlExecer
	Conn(context.Context) (*sql.Conn, error)
	Driver() driver.Driver
}

func fromPool[T any](pool sqlExecer, dialect Dialect, options []*sql.TxOptions,
	begin func(context.Context) (T, Session, error)) Database[T] {
	return Database[T]{
		Dialect: dialect,
		Begin:   begin,
		Exec: func(ctx context.Context, statement string) error {
			_, err := pool.ExecContext(ctx, statement)
			return err
		},
		checkHandle: func() error { return checkTxOptions(len(options)) },
	}
}

// beginUnreserved is for a wrapper or a plugin that chooses the connection by itself. The pool may be nil.
func beginUnreserved(ctx context.Context, pool sqlPool, begin func() (sqlTx, error)) (_ Session, err error) {
	var queryArgs []any
	if pool != nil {
		if queryArgs, err = queryArgsOfPool(ctx, pool); err != nil {
			return nil, err
		}
	}
	tx, err := begin()
	return newSQLSession(tx, queryArgs), err
}

var queryArgsByDriver sync.Map // from reflect.Type to []any

// queryArgsOfPool returns the arguments that keep this pool's driver from preparing a query. Only pgx needs any.
// The first call for each type of driver borrows a connection to look at its type, and sends nothing.
func queryArgsOfPool(ctx context.Context, pool sqlPool) ([]any, error) {
	driverType := reflect.TypeOf(pool.Driver())
	if known, ok := queryArgsByDriver.Load(driverType); ok {
		return known.([]any), nil
	}
	conn, err := pool.Conn(ctx)
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	var args []any
	err = conn.Raw(func(driverConn any) error {
		args = pgxQueryArgs(driverConn)
		queryArgsByDriver.Store(driverType, args)
		return nil
	})
	return args, err
}

type sqlSender struct {
	target    sqlQuerier
	queryArgs []any
}

func (s sqlSender) Exec(ctx context.Context, statement string) error {
	_, err := s.target.ExecContext(ctx, statement)
	return err
}

func (s sqlSender) Query(ctx context.Context, statement string) (string, error) {
	var value sql.NullString
	err := s.target.QueryRowContext(ctx, statement, s.queryArgs...).Scan(&value)
	return value.String, err
}

type sqlSession struct {
	sqlSender
	tx sqlTx
}

func newSQLSession(tx sqlTx, queryArgs []any) sqlSession {
	return sqlSession{sqlSender{tx, queryArgs}, tx}
}

func (s sqlSession) Commit(ctx context.Context) error { return await(ctx, s.tx.Commit) }

func (s sqlSession) Rollback(ctx context.Context) error { return await(ctx, s.tx.Rollback) }

// await runs a step that takes no context, and stops waiting for it when ctx ends.
func await(ctx context.Context, step func() error) error {
	outcome := make(chan error, 1)
	go func() { outcome <- step() }()
	select {
	case err := <-outcome:
		return err
	case <-ctx.Done():
		return ctx.Err()
	}
}
