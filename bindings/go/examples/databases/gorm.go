// SPDX-License-Identifier: MIT

package databases

import (
	"context"
	"fmt"

	"gorm.io/gorm"
	"holdfast"
)

// An Account is an ordinary model. Holdfast needs no field in it.
type Account struct {
	ID      string
	Balance int
}

// TableName gives GORM the table that the other examples use too.
func (Account) TableName() string { return "account" }

// Credit changes a balance under a transaction lock, inside the caller's transaction.
func Credit(ctx context.Context, tx *gorm.DB, id string, cents int) error {
	return holdfast.LockIn(ctx, holdfast.Gorm(tx), []string{"account:" + id}, func() error {
		customer := Account{ID: id}
		if err := tx.Take(&customer).Error; err != nil {
			return err
		}
		customer.Balance += cents
		return tx.Save(&customer).Error
	})
}

// CreditOnce combines that transaction lock with an idempotency key. It needs no store.
func CreditOnce(ctx context.Context, orm *gorm.DB, order, id string, cents int) error {
	db := holdfast.FromGorm(orm)
	work := func(ctx context.Context, tx *gorm.DB) error { return Credit(ctx, tx, id, cents) }
	return holdfast.Transact(ctx, nil, db, nil, work, holdfast.Retries(3),
		holdfast.Key("credit:"+order), holdfast.Request(fmt.Appendf(nil, "%s %d", id, cents)))
}

// Refund refunds an order once, in a guarded transaction under a store's lock.
func Refund(ctx context.Context, store *holdfast.Store, orm *gorm.DB, order, id string, cents int) error {
	db := holdfast.FromGorm(orm)
	return holdfast.Transact(ctx, store, db, []string{"account:" + id}, func(_ context.Context, tx *gorm.DB) error {
		customer := Account{ID: id}
		if err := tx.Take(&customer).Error; err != nil {
			return err
		}
		customer.Balance += cents
		return tx.Save(&customer).Error
	}, holdfast.Key("refund:"+order), holdfast.Request(fmt.Appendf(nil, "%s %d", id, cents)))
}

// A Voucher has a column whose type AutoMigrate sets again at each start.
type Voucher struct {
	ID      string
	Balance float64 `gorm:"precision:12;scale:2"`
}

// Migrate runs AutoMigrate on a protected table in PostgreSQL, which refuses to set the type of a column that a rule
// uses. So it turns the rule off, migrates, and protects the table again, all in one transaction.
//
// Other sessions never see the table without its rule. They wait while the transaction lasts, so give a slow change a
// migration of its own.
func Migrate(orm *gorm.DB) error {
	return orm.Transaction(func(tx *gorm.DB) error {
		const off = `SELECT holdfast_protect(t, mode => 'off') FROM to_regclass('vouchers') t WHERE t IS NOT NULL`
		if err := tx.Exec(off).Error; err != nil {
			return err
		}
		if err := tx.AutoMigrate(&Voucher{}); err != nil {
			return err
		}
		return tx.Exec(`SELECT holdfast_protect('vouchers', $$'voucher:' || ROW.id$$,
			operations => '{update}', columns => '{balance}')`).Error
	})
}
