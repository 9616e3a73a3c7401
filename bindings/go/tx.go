// SPDX-License-Identifier: MIT

package holdfast

import (
	"context"
	"database/sql"
	"reflect"
)

// A Tx is a transaction that the application has begun, and will commit. One goroutine uses it at a time.
// Get one from [Postgres], [MySQL], [Pgx] or [Gorm].
type Tx struct {
	mysql    bool
	identity any
	exec     func(ctx context.Context, query string, args ...any) error
	queryRow func(ctx context.Context, query string, args ...any) row
	rollback func() error
	pool     func() (*sql.DB, error) // nil if the library hides it
	err      error                   // why the adapter has refused its argument
}

type row interface{ Scan(dest ...any) error }

// Postgres adapts a transaction of database/sql on PostgreSQL. For a *sqlx.Tx, pass its field Tx.
func Postgres(tx *sql.Tx) Tx {
	return adapt(tx, false, tx.ExecContext, tx.QueryRowContext, tx.Rollback)
}

// MySQL adapts a transaction of database/sql on MySQL or MariaDB. For a *sqlx.Tx, pass its field Tx.
func MySQL(tx *sql.Tx) Tx { return adapt(tx, true, tx.ExecContext, tx.QueryRowContext, tx.Rollback) }

// Pgx adapts a pgx.Tx.
func Pgx[Tag any, Row row](tx interface {
	Exec(context.Context, string, ...any) (Tag, error)
	QueryRow(context.Context, string, ...any) Row
	Rollback(context.Context) error
}) Tx {
	return adapt(tx, false, tx.Exec, tx.QueryRow, func() error {
		ctx, cancel := context.WithTimeout(context.Background(), databaseWait)
		defer cancel()
		return tx.Rollback(ctx)
	})
}

func adapt[Tag any, Row row](identity any, mysql bool, exec func(context.Context, string, ...any) (Tag, error),
	queryRow func(context.Context, string, ...any) Row, rollback func() error) Tx {
	if !reflect.ValueOf(identity).Comparable() { // a wrapper that cannot be the key of a map
		identity = new(byte)
	}
	return Tx{
		mysql:    mysql,
		identity: identity,
		exec: func(ctx context.Context, query string, args ...any) error {
			_, err := exec(ctx, query, args...)
			return translate(err)
		},
		queryRow: func(ctx context.Context, query string, args ...any) row { return queryRow(ctx, query, args...) },
		rollback: func() error {
			if mysql { // an enclosing LockIn cannot reach the connection afterwards
				ctx, cancel := context.WithTimeout(context.Background(), databaseWait)
				defer cancel()
				revokeOrClose(func(statement string) error {
					_, err := exec(ctx, statement)
					return err
				})
			}
			return rollback()
		},
	}
}

func (tx Tx) check() error {
	if tx.err == nil && tx.exec == nil {
		return fail("HF_ETRANSACTION", "the Tx is empty; get one from Postgres, MySQL, Pgx or Gorm")
	}
	return tx.err
}

// undo returns to a savepoint, even after ctx has ended, and reports whether the transaction can go on. If it cannot,
// undo rolls it back through its library, so that the caller's commit fails.
func (tx Tx) undo(ctx context.Context, savepoint string) bool {
	ctx, cancel := patiently(ctx)
	defer cancel()
	if tx.exec(ctx, "ROLLBACK TO SAVEPOINT "+savepoint) != nil || tx.exec(ctx, "RELEASE SAVEPOINT "+savepoint) != nil {
		_ = tx.rollback()
		return false
	}
	return true
}

// patiently returns the context for a step that must be taken even after ctx has ended.
func patiently(ctx context.Context) (context.Context, context.CancelFunc) {
	return context.WithTimeout(context.WithoutCancel(ctx), databaseWait)
}

// A txSender is a Tx as a sender.
type txSender struct{ tx Tx }

func (s txSender) Exec(ctx context.Context, statement string) error { return s.tx.exec(ctx, statement) }

func (s txSender) Query(ctx context.Context, statement string) (string, error) {
	var value sql.NullString
	err := s.tx.queryRow(ctx, statement).Scan(&value)
	return value.String, translate(err)
}
