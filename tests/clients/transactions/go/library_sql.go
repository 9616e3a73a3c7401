// SPDX-License-Identifier: MIT

package main

import (
	"context"
	"database/sql"

	"holdfast"
)

// sqlLibrary is database/sql, with pgx's driver or go-sql-driver/mysql.
type sqlLibrary struct {
	db         *sql.DB
	server     server
	readQuery  string
	writeQuery string
}

func openSQL(s server) (library[*sql.Tx], error) {
	db, _, err := s.open("pgx")
	l := sqlLibrary{db, s, "SELECT balance FROM account WHERE id = $1", "UPDATE account SET balance = $1 WHERE id = $2"}
	if s.isMySQL {
		l.readQuery = "SELECT balance FROM account WHERE id = ?"
		l.writeQuery = "UPDATE account SET balance = ? WHERE id = ?"
	}
	return l, err
}

func (l sqlLibrary) adaptTx(tx *sql.Tx) holdfast.Tx { return l.server.adaptTx(tx) }

func (l sqlLibrary) inTransaction(ctx context.Context, work func(*sql.Tx) error) error {
	tx, err := l.db.BeginTx(ctx, nil)
	if err != nil {
		return err
	}
	defer tx.Rollback()
	if err := work(tx); err != nil {
		return err
	}
	return tx.Commit()
}

func (l sqlLibrary) peek(ctx context.Context, id string) error {
	return l.db.QueryRowContext(ctx, l.readQuery, id).Scan(new(int))
}

func (l sqlLibrary) read(ctx context.Context, tx *sql.Tx, id string) (account, error) {
	found := account{ID: id}
	err := tx.QueryRowContext(ctx, l.readQuery, id).Scan(&found.Balance)
	return found, err
}

func (l sqlLibrary) write(ctx context.Context, tx *sql.Tx, changed account) error {
	_, err := tx.ExecContext(ctx, l.writeQuery, changed.Balance, changed.ID)
	return err
}

func (l sqlLibrary) exec(ctx context.Context, tx *sql.Tx, statement string) error {
	_, err := tx.ExecContext(ctx, statement)
	return err
}

func (l sqlLibrary) execOutside(ctx context.Context, statement string) error {
	_, err := l.db.ExecContext(ctx, statement)
	return err
}
