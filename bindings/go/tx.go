// SPDX-License-Identifier: MIT

package holdfast

import (
	"context"
	"database/sql"
)

// A Tx is a transaction that the application has begun, and will commit. One goroutine uses it at a time.
type Tx struct {
	mysql    bool
	identity any
	exec     func(ctx context.Context, query string, args ...any) error
	queryRow func(ctx context.Context, query string, args ...any) row
	rollback func() error
}

type row interface{ Scan(dest ...any) error }

// Postgres adapts a transaction of database/sql on PostgreSQL.
func Postgres(tx *sql.Tx) Tx {
	return adapt(tx, false, tx.ExecContext, tx.QueryRowContext, tx.Rollback)
}

// MySQL adapts a transaction of database/sql on MySQL or MariaDB.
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
	return Tx{
		mysql:    mysql,
		identity: identity,
		exec: func(ctx context.Context, query string, args ...any) error {
			_, err := exec(ctx, query, args...)
			return translate(err)
		},
		queryRow: func(ctx context.Context, query string, args ...any) row { return queryRow(ctx, query, args...) },
		rollback: rollback,
	}
}

// undo returns to a savepoint, even after ctx has ended. If that fails, nothing may commit.
func (tx Tx) undo(ctx context.Context, savepoint string) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), databaseWait)
	defer cancel()
	if tx.exec(ctx, "ROLLBACK TO SAVEPOINT "+savepoint) != nil || tx.exec(ctx, "RELEASE SAVEPOINT "+savepoint) != nil {
		_ = tx.rollback()
	}
}
