// SPDX-License-Identifier: MIT

package databases

import (
	"context"

	"github.com/jmoiron/sqlx"
	"holdfast"
)

// ChargeDailyFee charges a fee in MySQL once a day, however many hosts call it.
func ChargeDailyFee(ctx context.Context, store *holdfast.Store, pool *sqlx.DB, id string) (string, error) {
	work := func(ctx context.Context, tx *sqlx.Tx) (string, error) {
		_, err := tx.ExecContext(ctx, "UPDATE account SET balance = balance - 5 WHERE id = ?", id)
		return "charged for " + holdfast.PeriodOf(ctx), err
	}
	return holdfast.TransactResult(ctx, store, holdfast.FromSqlx(pool, holdfast.MySQLDialect), nil, work,
		holdfast.Key("fee:"+id), holdfast.Every("day"), holdfast.Zone("UTC"))
}
