// SPDX-License-Identifier: MIT

package holdfast

import (
	"database/sql"
	"reflect"
	"sync"
)

var enclosings sync.Map // from the identity of each open transaction of Transact to its routines

// enclose makes the transaction known to the calls of LockIn in its work, until forget is called.
func (t *transaction[T]) enclose() (forget func()) {
	var tx any = t.tx
	if ofGorm, ok := withoutPreparing(gormConnPool(tx)).(sqlTx); ok {
		tx = ofGorm
	}
	identity := identityOf(tx)
	enclosings.Store(identity, t.routines)
	return func() { enclosings.Delete(identity) }
}

// enclosing returns the routines of the Transact that has begun tx, or nil.
func (tx Tx) enclosing() any {
	found, _ := enclosings.Load(tx.identity)
	return found
}

// identityOf returns a key for maps that is the same for a *sql.Tx and for its wrappers, such as a *sqlx.Tx.
func identityOf(tx any) any {
	if inner, ok := fieldAs[*sql.Tx](tx, "Tx"); ok {
		return inner
	}
	if tx == nil || !reflect.ValueOf(tx).Comparable() {
		return new(byte)
	}
	return tx
}
