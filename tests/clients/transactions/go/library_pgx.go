// SPDX-License-Identifier: MIT

package main

import (
	"context"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
	"holdfast"
)

const selectBalance = "SELECT balance FROM account WHERE id = $1"

// pgxLibrary is pgx with its own pool.
type pgxLibrary struct{ pool *pgxpool.Pool }

func openPgx(s server) (library[pgx.Tx], error) {
	config, err := pgxpool.ParseConfig(s.dataSource("pgx"))
	if err != nil {
		return nil, err
	}
	config.MaxConns = poolSize
	if s.hasHooks {
		config.ConnConfig.Tracer = lateTracer{}
	}
	pool, err := pgxpool.NewWithConfig(context.Background(), config)
	return pgxLibrary{pool}, err
}

func (l pgxLibrary) adaptTx(tx pgx.Tx) holdfast.Tx { return holdfast.Pgx(tx) }

func (l pgxLibrary) inTransaction(ctx context.Context, work func(pgx.Tx) error) error {
	return pgx.BeginFunc(ctx, l.pool, work)
}

func (l pgxLibrary) peek(ctx context.Context, id string) error {
	return l.pool.QueryRow(ctx, selectBalance, id).Scan(new(int))
}

func (l pgxLibrary) read(ctx context.Context, tx pgx.Tx, id string) (account, error) {
	found := account{ID: id}
	err := tx.QueryRow(ctx, selectBalance, id).Scan(&found.Balance)
	return found, err
}

func (l pgxLibrary) write(ctx context.Context, tx pgx.Tx, changed account) error {
	_, err := tx.Exec(ctx, "UPDATE account SET balance = $1 WHERE id = $2", changed.Balance, changed.ID)
	return err
}

func (l pgxLibrary) exec(ctx context.Context, tx pgx.Tx, statement string) error {
	_, err := tx.Exec(ctx, statement)
	return err
}

func (l pgxLibrary) execOutside(ctx context.Context, statement string) error {
	_, err := l.pool.Exec(ctx, statement)
	return err
}
