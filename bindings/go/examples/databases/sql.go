// SPDX-License-Identifier: MIT

// Package databases shows transaction locks, guarded transactions and idempotency keys with database/sql, pgx, sqlx and
// GORM. Each library has its own file. The database needs the schema of holdfast.InstallGuards.
package databases

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"time"

	"holdfast"
)

// ErrTaken means that another guest has booked the room.
var ErrTaken = errors.New("the room is taken")

// Book books a free room under a transaction lock. The caller begins and ends the transaction.
func Book(ctx context.Context, tx *sql.Tx, room int, day time.Time, guest string) error {
	date := day.Format(time.DateOnly)
	name := fmt.Sprintf("room:%d:%s", room, date)
	return holdfast.LockIn(ctx, holdfast.Postgres(tx), []string{name}, func() error {
		const query = "SELECT count(*) FROM booking WHERE room = $1 AND day = $2"
		var bookings int
		if err := tx.QueryRowContext(ctx, query, room, date).Scan(&bookings); err != nil {
			return err
		}
		if bookings > 0 {
			return ErrTaken
		}
		_, err := tx.ExecContext(ctx, "INSERT INTO booking VALUES ($1, $2, $3)", room, date, guest)
		return err
	})
}

// Deposit adds each payment to an account once, in a guarded transaction under a store's lock.
func Deposit(ctx context.Context, store *holdfast.Store, pool *sql.DB, payment, id string, cents int) error {
	work := func(ctx context.Context, tx *sql.Tx) error {
		var balance int
		if err := tx.QueryRowContext(ctx, "SELECT balance FROM account WHERE id = $1", id).Scan(&balance); err != nil {
			return err
		}
		_, err := tx.ExecContext(ctx, "UPDATE account SET balance = $1 WHERE id = $2", balance+cents, id)
		return err
	}
	db := holdfast.FromSQL(pool, holdfast.PostgresDialect)
	return holdfast.Transact(ctx, store, db, []string{"account:" + id}, work,
		holdfast.Key("payment:"+payment), holdfast.Wait(3*time.Second))
}

// PayBonus joins a transaction that other code has begun, with a store's lock and an idempotency key. The caller takes
// the account's lock before it begins the transaction, and unlocks after the commit.
func PayBonus(ctx context.Context, grant *holdfast.Grant, tx *sql.Tx, id string) ([]byte, error) {
	if err := grant.Guard(ctx, holdfast.Postgres(tx)); err != nil {
		return nil, err
	}
	return holdfast.OnceIn(ctx, holdfast.Postgres(tx), "bonus:"+id, func() ([]byte, error) {
		_, err := tx.ExecContext(ctx, "UPDATE account SET balance = balance + 100 WHERE id = $1", id)
		return []byte("paid"), err
	})
}
