// SPDX-License-Identifier: MIT

package databases

import (
	"context"
	"fmt"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
	"holdfast"
)

// A Receipt is stored as JSON with the idempotency key of its order.
type Receipt struct {
	Order   string `json:"order"`
	Balance int    `json:"balance"`
}

// Charge charges an order once, and returns the first call's receipt to each caller. The same order with another
// account or amount gets holdfast.ErrMismatch. The call takes no lock, so its store and its names are nil.
func Charge(ctx context.Context, pool *pgxpool.Pool, order, id string, cents int) (Receipt, error) {
	work := func(ctx context.Context, tx pgx.Tx) (Receipt, error) {
		const update = "UPDATE account SET balance = balance - $1 WHERE id = $2 RETURNING balance"
		receipt := Receipt{Order: order}
		err := tx.QueryRow(ctx, update, cents, id).Scan(&receipt.Balance)
		return receipt, err
	}
	return holdfast.TransactResult(ctx, nil, holdfast.FromPgx(pool), nil, work,
		holdfast.Key("order:"+order), holdfast.Request(fmt.Appendf(nil, "%s %d", id, cents)))
}
