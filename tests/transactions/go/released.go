// SPDX-License-Identifier: MIT

//go:build released

package main

import (
	"context"
	"database/sql"
	"fmt"

	"gorm.io/gorm"
	"holdfast"
)

// adapters hand a library to a release of Holdfast that has only Guard and OnceIn.
type adapters[T any] interface {
	adaptTx(tx T) holdfast.Tx
}

func (w worker[T]) performNew(_ context.Context, command string, _ call) (string, error) {
	return "", fmt.Errorf("the release has no %s", command)
}

// The release has no adapter for GORM, so its users reach for the *sql.Tx inside.
func (l gormLibrary) adaptTx(tx *gorm.DB) holdfast.Tx {
	return l.server.adaptTx(tx.Statement.ConnPool.(*sql.Tx))
}
