// SPDX-License-Identifier: MIT

package main

import (
	"database/sql"
	"testing"
	"time"

	"holdfast"
)

func TestAMarkIsKeptForever(t *testing.T) {
	forEachServer(t, func(t trial) {
		for _, period := range [][]holdfast.Option{
			nil, {holdfast.Every("year"), holdfast.KeepForever()}, {holdfast.Every("day")},
		} {
			options := append(period, holdfast.Key(t.name))
			t.expect(holdfast.Transact(ctx, t.store, t.database(), nil, nothing[*sql.Tx], options...), nil)
		}
		tx := t.begin(t.judge, nil)
		work := func() ([]byte, error) { return nil, nil }
		must(holdfast.OnceIn(ctx, t.server.adaptTx(tx), t.name+"-joined", work))
		t.expect(tx.Commit(), nil)
		const lasting = "SELECT count(*) FROM holdfast_done WHERE expires_at > '5000-01-01'"
		t.expectNumber(lasting+" AND name LIKE '"+t.name+"%'", 3)
	})
}

func TestTheInstallerTurnsTakeOverOn(t *testing.T) {
	forEachServer(t, func(t trial) {
		t = t.inNewDatabase("")
		install := func(silence time.Duration) error {
			return holdfast.InstallGuardsWith(ctx, t.database(), holdfast.InstallOptions{TakeOver: silence})
		}
		t.expect(install(30*time.Second), nil)
		t.expect(install(0), nil)
		for _, wrong := range []time.Duration{30, -time.Second, 25 * time.Hour} {
			t.expect(install(wrong), holdfast.ErrInvalid)
		}
		if t.server.dialect() == holdfast.MySQLDialect {
			t.expectNumber("SELECT seconds FROM holdfast_take_over", 30)
		} else {
			t.expectNumber("SELECT holdfast_silence()", 30)
		}
	})
}

func (t trial) expectNumber(query string, want int) {
	var got int
	t.expect(t.judge.QueryRow(query).Scan(&got), nil)
	if got != want {
		t.Fatalf("%s gives %d, and not %d", query, got, want)
	}
}
