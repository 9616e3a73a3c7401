// SPDX-License-Identifier: MIT

package holdfast

import (
	"context"
	"time"
)

// A Dialect names the SQL of a database server.
type Dialect string

// The dialects that have guards.
const (
	PostgresDialect Dialect = "postgresql"
	MySQLDialect    Dialect = "mysql" // also for MariaDB
)

// A Database tells [Transact] how to use a library whose transactions have the type T. It holds no connection, and is
// safe for concurrent use if the library's handle is.
//
// Get one from [FromSQL], [FromSqlx], [FromPgx] or [FromGorm]. For any other library, fill in the fields.
type Database[T any] struct {
	Dialect Dialect

	// Begin begins a transaction that is not part of another one. The work gets tx, and Holdfast uses the session.
	// Once Begin has returned, its context lasts until the transaction has ended, whatever the caller's context does.
	// Add no timeout to it: on MySQL, a library that rolls back by itself leaves the connection with its permission to
	// write protected rows.
	//
	// After a commit, Holdfast begins a second transaction, asks the server in it whether the first has committed, and
	// rolls it back. Both contexts have the caller's values, and both transactions must be in the same database.
	Begin func(ctx context.Context) (tx T, session Session, err error)

	// Exec sends a statement outside any transaction. Only [InstallGuards] and [PruneGuards] need it.
	Exec func(ctx context.Context, statement string) error

	// checkHandle, if set, refuses a handle that cannot begin a transaction of its own. It sends nothing.
	checkHandle func() error

	// timeout, if set, limits a transaction whose context has no deadline, in place of the library.
	timeout time.Duration

	// wrapWork, if set, calls the work for a library that keeps a context and errors in its transaction.
	wrapWork func(ctx context.Context, tx T, work func(T) error) error
}

// A Session is Holdfast's access to a transaction that [Database.Begin] has begun. Each method returns the driver's
// error, and must return when its context ends.
//
// Statements have no parameters, and their text differs in each call, so it is best not to prepare or cache them.
type Session interface {
	// Exec sends a statement.
	Exec(ctx context.Context, statement string) error
	// Query sends a statement that returns one row with one column, and returns that value.
	Query(ctx context.Context, statement string) (string, error)
	// Commit sends the commit, and waits for the answer.
	Commit(ctx context.Context) error
	// Rollback ends the transaction. It is not called after Commit.
	Rollback(ctx context.Context) error
}

// check refuses, before anything is sent, a call that would not have a transaction of its own.
func (db Database[T]) check(ctx context.Context) error {
	if isInsideWork(ctx) {
		return fail("HF_ETRANSACTION", "this call is inside the work of another transaction; "+
			"make it after that one has ended, or use LockIn and OnceIn in the open transaction")
	}
	if db.checkHandle != nil {
		if err := db.checkHandle(); err != nil {
			return err
		}
	}
	if db.Dialect != PostgresDialect && db.Dialect != MySQLDialect {
		return fail("HF_ETRANSACTION", "the dialect %q is unknown; use PostgresDialect or MySQLDialect", db.Dialect)
	}
	return nil
}

// checkTxOptions refuses more than one value of an optional argument.
func checkTxOptions(count int) error {
	if count > 1 {
		return fail("HF_EINVALID", "the database was given %d sets of transaction options; pass at most one", count)
	}
	return nil
}

func firstOrZero[T any](values []T) (first T) {
	if len(values) > 0 {
		return values[0]
	}
	return first
}
