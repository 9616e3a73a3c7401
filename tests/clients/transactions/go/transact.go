// SPDX-License-Identifier: MIT

package main

import (
	"context"
	"database/sql"
	"fmt"

	"github.com/jackc/pgx/v5"
	"github.com/jmoiron/sqlx"
	"gorm.io/gorm"
	"holdfast"
)

// adapters hand a library to Holdfast.
type adapters[T any] interface {
	adaptTx(tx T) holdfast.Tx
	database() holdfast.Database[T]
	// databaseInside is what a user might pass by mistake while a transaction is open.
	databaseInside(outer T) holdfast.Database[T]
}

func (w worker[T]) performNew(ctx context.Context, command string, c call) (string, error) {
	if !c.isInside {
		return w.performOn(ctx, w.library.database(), command, c)
	}
	return w.inside(ctx, func(outer T) (string, error) {
		return w.performOn(ctx, w.library.databaseInside(outer), command, c)
	})
}

func (w worker[T]) performOn(ctx context.Context, db holdfast.Database[T], command string, c call) (string, error) {
	switch command {
	case "transact":
		return w.transact(ctx, db, c)
	case "install":
		return "", holdfast.InstallGuards(ctx, db)
	case "prune":
		return "", holdfast.PruneGuards(ctx, db)
	}
	return "", fmt.Errorf("unknown command %q", command)
}

func (w worker[T]) transact(ctx context.Context, db holdfast.Database[T], c call) (string, error) {
	for _, id := range c.peeks {
		if err := w.library.peek(ctx, id); err != nil {
			return "", err
		}
	}
	options := c.options()
	return holdfast.TransactResult(ctx, w.store, db, c.names, func(ctx context.Context, tx T) (string, error) {
		return w.work(ctx, tx, c, func() error {
			emptyWork := func(context.Context, T) error { return nil }
			return holdfast.Transact(ctx, w.store, db, c.names, emptyWork, options...)
		})
	}, options...)
}

func (c call) options() (all []holdfast.Option) {
	all = append(all, c.wait...)
	all = append(all, c.lockOptions...)
	all = append(all, c.markOptions...)
	if c.key != nil {
		all = append(all, holdfast.Key(*c.key))
	}
	if c.retries != nil {
		all = append(all, holdfast.Retries(*c.retries))
	}
	return all
}

func (s server) dialect() holdfast.Dialect {
	if s.isMySQL {
		return holdfast.MySQLDialect
	}
	return holdfast.PostgresDialect
}

func (l sqlLibrary) database() holdfast.Database[*sql.Tx] {
	return holdfast.FromSQL(l.db, l.server.dialect())
}

// A *sql.Tx does not compile as the database. So the user passes the pool, and the call gets a connection of its own.
func (l sqlLibrary) databaseInside(*sql.Tx) holdfast.Database[*sql.Tx] { return l.database() }

func (l sqlxLibrary) database() holdfast.Database[*sqlx.Tx] {
	return holdfast.FromSqlx(l.db, l.server.dialect())
}

// A *sqlx.Tx does not compile as the database either.
func (l sqlxLibrary) databaseInside(*sqlx.Tx) holdfast.Database[*sqlx.Tx] { return l.database() }

func (l pgxLibrary) database() holdfast.Database[pgx.Tx] { return holdfast.FromPgx(l.pool) }

func (l pgxLibrary) databaseInside(outer pgx.Tx) holdfast.Database[pgx.Tx] {
	return holdfast.FromPgx(outer.Conn())
}

func (l gormLibrary) database() holdfast.Database[*gorm.DB] { return holdfast.FromGorm(l.db) }

func (l gormLibrary) databaseInside(outer *gorm.DB) holdfast.Database[*gorm.DB] {
	return holdfast.FromGorm(outer)
}

func (l gormLibrary) adaptTx(tx *gorm.DB) holdfast.Tx { return holdfast.Gorm(tx) }
