// SPDX-License-Identifier: MIT

package main

import (
	"context"
	"database/sql"
	"strings"
	"testing"

	"holdfast"
)

func (t trial) packetSize() (size int) {
	t.expect(t.judge.QueryRow("SELECT @@max_allowed_packet").Scan(&size), nil)
	return size
}

func (t trial) expectTooLarge(err error) {
	t.Helper()
	t.expect(err, holdfast.ErrInvalid)
	if !strings.Contains(err.Error(), "max_allowed_packet") {
		t.Fatalf("got %v", err)
	}
}

func TestAResultBeyondThePacketSizeSaysSo(t *testing.T) {
	onMySQL(t, func(t trial) {
		large := strings.Repeat("x", t.packetSize())
		work := func(ctx context.Context, tx *sql.Tx) (string, error) {
			return large[:len(large)/2], errOf(tx.ExecContext(ctx, t.deposit()))
		}
		t.expectTooLarge(errOf(holdfast.TransactResult(ctx, t.store, t.database(), t.names, work, holdfast.Key(t.name))))
		t.expectBalance(0)

		tx := must(t.judge.Begin())
		defer func() { _ = tx.Rollback() }()
		joined := func() ([]byte, error) { return []byte(large[:len(large)/2]), nil }
		t.expectTooLarge(errOf(holdfast.OnceIn(ctx, holdfast.MySQL(tx), t.name, joined)))
	})
}
