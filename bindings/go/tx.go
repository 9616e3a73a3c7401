// SPDX-License-Identifier: MIT

package holdfast

import (
	"context"
	"database/sql"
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

func adapt[Tag any, Row row](tx any, mysql bool, exec func(context.Context, string, ...any) (Tag, error),
	queryRow func(context.Context, string, ...any) Row, rollback func() error) Tx {
	return Tx{
		mysql:    mysql,
		identity: identityOf(tx),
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
				_, _ = exec(ctx, "CALL holdfast_end_work('-', 0)") // or the server might close the connection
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

// undo returns to a savepoint, even after ctx has ended. If that fails, it rolls the transaction back through its
// library, so that the caller's commit fails.
func (tx Tx) undo(ctx context.Context, savepoint string) error {
	ctx, cancel := patiently(ctx)
	defer cancel()
	err := tx.exec(ctx, "ROLLBACK TO SAVEPOINT "+savepoint)
	if err == nil {
		err = tx.exec(ctx, "RELEASE SAVEPOINT "+savepoint)
	}
	if err != nil {
		_ = tx.rollback()
	}
	return err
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
