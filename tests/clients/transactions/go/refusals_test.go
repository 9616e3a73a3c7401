// SPDX-License-Identifier: MIT

package main

import (
	"testing"

	"gorm.io/gorm"
	"holdfast"
)

func TestAReaderCannotBeGuarded(t *testing.T) {
	forEachServer(t, func(t trial) {
		reader := must(t.store.ReadLock(ctx, t.name))
		defer reader.Unlock()
		t.expect(reader.Guard(ctx, t.server.adaptTx(t.begin(t.judge, nil))), holdfast.ErrUnsupported)
	})
}

func TestOnceInInsideItsOwnWorkIsRefused(t *testing.T) {
	forEachServer(t, func(t trial) {
		tx := t.begin(t.judge, nil)
		_, err := holdfast.OnceIn(ctx, t.server.adaptTx(tx), t.name, func() ([]byte, error) {
			return holdfast.OnceIn(ctx, t.server.adaptTx(tx), t.name+"-inner", nil)
		})
		t.expectWith(err, holdfast.ErrTransaction, "only one OnceIn")
	})
}

type otherDialector struct{ gorm.Dialector }

func (otherDialector) Name() string { return "sqlserver" }

func TestGormOnAnotherDatabaseIsRefused(t *testing.T) {
	onPostgres(t, func(t trial) {
		db := t.openGorm(gorm.Config{})
		db.Dialector = otherDialector{db.Dialector}
		err := holdfast.Transact(ctx, t.store, holdfast.FromGorm(db), t.names, nothing)
		t.expectWith(err, holdfast.ErrTransaction, "sqlserver")
	})
}

func TestTheInstallerRefusesToReplaceADroppedTable(t *testing.T) {
	forEachServer(t, func(t trial) {
		t = t.withOwnSchema()
		t.run("DROP TABLE holdfast_done")
		t.expectWith(holdfast.InstallGuards(ctx, t.database()), holdfast.ErrTransaction, "LK014")
	})
}
