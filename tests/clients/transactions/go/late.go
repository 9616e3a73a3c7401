// SPDX-License-Identifier: MIT

package main

import (
	"context"
	"database/sql"
	"database/sql/driver"

	"github.com/jackc/pgx/v5"
)

// The hooks in this file send statements just before a COMMIT, and ignore their errors. A goroutine of the work can
// hit the same moment, but only by chance.

type lateKey struct{}

// withLate returns a context whose transactions get these statements, on a server that hasHooks.
func withLate(ctx context.Context, statements ...string) context.Context {
	return context.WithValue(ctx, lateKey{}, statements)
}

func lateStatements(ctx context.Context) []string {
	statements, _ := ctx.Value(lateKey{}).([]string)
	return statements
}

// lateTracer is the hook for pgx.
type lateTracer struct{}

func (lateTracer) TraceQueryStart(ctx context.Context, conn *pgx.Conn, query pgx.TraceQueryStartData) context.Context {
	if query.SQL == "commit" {
		for _, statement := range lateStatements(ctx) {
			_, _ = conn.Exec(ctx, statement)
		}
	}
	return ctx
}

func (lateTracer) TraceQueryEnd(context.Context, *pgx.Conn, pgx.TraceQueryEndData) {}

// lateDriver is the hook for database/sql. It wraps a real driver.
type lateDriver struct {
	inner  driver.Driver
	source string
}

func withLateDriver(plain *sql.DB, source string) *sql.DB {
	defer plain.Close()
	return sql.OpenDB(lateDriver{plain.Driver(), source})
}

func (d lateDriver) Driver() driver.Driver { return d }

func (d lateDriver) Connect(context.Context) (driver.Conn, error) { return d.Open(d.source) }

func (d lateDriver) Open(source string) (driver.Conn, error) {
	conn, err := d.inner.Open(source)
	if err != nil {
		return nil, err
	}
	return lateConn{conn.(modernConn)}, nil
}

type modernConn interface {
	driver.Conn
	driver.ConnBeginTx
	driver.ExecerContext
	driver.QueryerContext
	driver.SessionResetter
}

type lateConn struct{ modernConn }

func (c lateConn) BeginTx(ctx context.Context, options driver.TxOptions) (driver.Tx, error) {
	tx, err := c.modernConn.BeginTx(ctx, options)
	return lateTx{tx, c, lateStatements(ctx)}, err
}

type lateTx struct {
	driver.Tx
	conn       driver.ExecerContext
	statements []string
}

func (tx lateTx) Commit() error {
	for _, statement := range tx.statements {
		_, _ = tx.conn.ExecContext(context.Background(), statement, nil)
	}
	return tx.Tx.Commit()
}
