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
// There is no adapter for a *sql.Conn, because it does not tell whether it is inside a transaction.
func FromSQL(db *sql.DB, dialect Dialect, options ...*sql.TxOptions) Database[*sql.Tx] {
	return fromPool(db, dialect, db.BeginTx, options)
}

// FromSqlx adapts a *sqlx.DB, so that the work gets a *sqlx.Tx. The options, if given, apply to each transaction.
func FromSqlx[T sqlTx](db sqlxDB[T], dialect Dialect, options ...*sql.TxOptions) Database[T] {
	return fromPool(db, dialect, db.BeginTxx, options)
}

type sqlExecer interface {
	ExecContext(context.Context, string, ...any) (sql.Result, error)
}

type sqlTx interface {
	sqlExecer
	QueryRowContext(context.Context, string, ...any) *sql.Row
	Commit() error
	Rollback() error
}

type sqlPool interface {
	sqlExecer
	Conn(context.Context) (*sql.Conn, error)
	Driver() driver.Driver
}

type sqlxDB[T any] interface {
	sqlPool
	BeginTxx(context.Context, *sql.TxOptions) (T, error)
}

func fromPool[T sqlTx](pool sqlPool, dialect Dialect, begin func(context.Context, *sql.TxOptions) (T, error),
	options []*sql.TxOptions) Database[T] {
	return Database[T]{
		Dialect: dialect,
		Begin: func(ctx context.Context) (tx T, _ Session, err error) {
			queryArgs, err := queryArgsOfPool(ctx, pool)
			if err != nil {
				return tx, nil, err
			}
			tx, err = begin(ctx, firstOrZero(options))
			return tx, sqlSession{tx, queryArgs}, err
		},
		Exec: func(ctx context.Context, statement string) error {
			_, err := pool.ExecContext(ctx, statement)
			return err
		},
		checkHandle: func() error { return checkTxOptions(len(options)) },
	}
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

type sqlSession struct {
	tx        sqlTx
	queryArgs []any
}

func (s sqlSession) Exec(ctx context.Context, statement string) error {
	_, err := s.tx.ExecContext(ctx, statement)
	return err
}

func (s sqlSession) Query(ctx context.Context, statement string) (string, error) {
	var value sql.NullString
	err := s.tx.QueryRowContext(ctx, statement, s.queryArgs...).Scan(&value)
	return value.String, err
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
