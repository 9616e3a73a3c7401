// SPDX-License-Identifier: MIT

package holdfast

import (
	"context"
	"database/sql"
	"reflect"
)

// FromSqlx adapts a *sqlx.DB, so that the work gets a *sqlx.Tx. The options, if given, apply to each transaction.
func FromSqlx[T sqlTx](db sqlxDB[T], dialect Dialect, options ...*sql.TxOptions) Database[T] {
	return fromPool(db, dialect, options, func(ctx context.Context) (T, Session, error) {
		return beginSqlx(ctx, db, dialect, firstOrZero(options))
	})
}

type sqlxBeginner[T any] interface {
	BeginTxx(context.Context, *sql.TxOptions) (T, error)
}

type sqlxDB[T any] interface {
	sqlPool
	sqlxBeginner[T]
}

func beginSqlx[T sqlTx](ctx context.Context, db sqlxDB[T], dialect Dialect,
	options *sql.TxOptions) (tx T, session Session, err error) {
	pool, hasPool := fieldAs[*sql.DB](db, "DB")
	connx := reflect.ValueOf(db).MethodByName("Connx")
	if typeName(db) != "*sqlx.DB" || !hasPool || !connx.IsValid() { // a wrapper's own BeginTxx must be called
		session, err = beginUnreserved(ctx, db, func() (_ sqlTx, err error) {
			tx, err = db.BeginTxx(ctx, options)
			return tx, err
		})
		return tx, session, err
	}
	session, err = beginReserved(ctx, pool, dialect, func() (*sql.Conn, sqlTx, error) {
		wrapped, err := callWithContext(ctx, connx)
		if err != nil {
			return nil, nil, err
		}
		conn, _ := fieldAs[*sql.Conn](wrapped, "Conn")
		tx, err = wrapped.(sqlxBeginner[T]).BeginTxx(ctx, options)
		return conn, tx, err
	})
	return tx, session, err
}
