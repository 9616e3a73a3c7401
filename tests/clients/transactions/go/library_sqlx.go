// SPDX-License-Identifier: MIT

package main

import (
	"context"

	"github.com/jmoiron/sqlx"
	"holdfast"
)

const selectAccount = "SELECT id, balance FROM account WHERE id = ?"

// sqlxLibrary is sqlx, with lib/pq or go-sql-driver/mysql.
type sqlxLibrary struct {
	db     *sqlx.DB
	server server
}

func openSqlx(s server) (library[*sqlx.Tx], error) {
	db, driver, err := s.open("postgres")
	return sqlxLibrary{sqlx.NewDb(db, driver), s}, err
}

func (l sqlxLibrary) adaptTx(tx *sqlx.Tx) holdfast.Tx { return l.server.adaptTx(tx.Tx) }

func (l sqlxLibrary) inTransaction(ctx context.Context, work func(*sqlx.Tx) error) error {
	tx, err := l.db.BeginTxx(ctx, nil)
	if err != nil {
		return err
	}
	defer tx.Rollback()
	if err := work(tx); err != nil {
		return err
	}
	return tx.Commit()
}

func (l sqlxLibrary) peek(ctx context.Context, id string) error {
	return l.db.GetContext(ctx, &account{}, l.db.Rebind(selectAccount), id)
}

func (l sqlxLibrary) read(ctx context.Context, tx *sqlx.Tx, id string) (found account, err error) {
	err = tx.GetContext(ctx, &found, tx.Rebind(selectAccount), id)
	return found, err
}

func (l sqlxLibrary) write(ctx context.Context, tx *sqlx.Tx, changed account) error {
	_, err := tx.NamedExecContext(ctx, "UPDATE account SET balance = :balance WHERE id = :id", changed)
	return err
}

func (l sqlxLibrary) exec(ctx context.Context, tx *sqlx.Tx, statement string) error {
	_, err := tx.ExecContext(ctx, statement)
	return err
}

func (l sqlxLibrary) execOutside(ctx context.Context, statement string) error {
	_, err := l.db.ExecContext(ctx, statement)
	return err
}
