// SPDX-License-Identifier: MIT

package holdfast

import (
	"context"
	"fmt"
	"reflect"
)

// FromPgx adapts a *pgxpool.Pool, a *pgxpool.Conn or a *pgx.Conn, so that the work gets a pgx.Tx. The pgx.TxOptions,
// if given, apply to each transaction. A call on a connection that is inside a transaction returns [ErrTransaction].
func FromPgx[T pgxTx[Tag, Row], Options, Tag any, Row row](db pgxDB[T, Options, Tag], options ...Options) Database[T] {
	return Database[T]{
		Dialect: PostgresDialect,
		Begin: func(ctx context.Context) (T, Session, error) {
			tx, err := db.BeginTx(ctx, firstOrZero(options))
			return tx, pgxSession[Tag, Row]{tx}, err
		},
		Exec: func(ctx context.Context, statement string) error {
			_, err := db.Exec(ctx, statement)
			return err
		},
		checkHandle: func() error {
			if isInPgxTransaction(db) {
				return fail("HF_ETRANSACTION", "the connection is inside a transaction; "+
					"end that one first, or use Guard and OnceIn in it")
			}
			return checkTxOptions(len(options))
		},
	}
}

type pgxDB[T, Options, Tag any] interface {
	BeginTx(context.Context, Options) (T, error)
	Exec(context.Context, string, ...any) (Tag, error)
}

type pgxTx[Tag any, Row row] interface {
	Exec(context.Context, string, ...any) (Tag, error)
	QueryRow(context.Context, string, ...any) Row
	Commit(context.Context) error
	Rollback(context.Context) error
}

type pgxSession[Tag any, Row row] struct{ tx pgxTx[Tag, Row] }

func (s pgxSession[Tag, Row]) Exec(ctx context.Context, statement string) error {
	_, err := s.tx.Exec(ctx, statement)
	return err
}

func (s pgxSession[Tag, Row]) Query(ctx context.Context, statement string) (value string, err error) {
	err = s.tx.QueryRow(ctx, statement, pgxQueryArgs(s.tx)...).Scan(&value)
	return value, err
}

func (s pgxSession[Tag, Row]) Commit(ctx context.Context) error { return s.tx.Commit(ctx) }

func (s pgxSession[Tag, Row]) Rollback(ctx context.Context) error { return s.tx.Rollback(ctx) }

// isInPgxTransaction reads db.Conn().PgConn().TxStatus(), the state that the server has reported last. A *pgx.Conn
// needs no Conn, and a pool has neither method.
func isInPgxTransaction(db any) bool {
	conn := reflect.ValueOf(db)
	if inner := callGetter(conn.MethodByName("Conn")); inner.IsValid() {
		conn = inner
	}
	pgConn := callGetter(conn.MethodByName("PgConn"))
	if !pgConn.IsValid() {
		return false
	}
	const idle = 'I'
	status, ok := pgConn.Interface().(interface{ TxStatus() byte })
	return ok && status.TxStatus() != idle
}

// pgxQueryArgs returns pgx.QueryExecModeExec if owner.Conn() is a *pgx.Conn, and otherwise nothing. Without that
// argument, pgx would spend a round trip on preparing each of our queries, and fill its cache with them.
//
// This package cannot name the constant. So it follows the types to Config().DefaultQueryExecMode, calling nothing,
// and takes the mode that prints as "exec".
func pgxQueryArgs(owner any) []any {
	conn, ok := getterType(reflect.TypeOf(owner).MethodByName("Conn"))
	if !ok {
		return nil
	}
	config, ok := getterType(conn.MethodByName("Config"))
	if !ok || config.Kind() != reflect.Pointer {
		return nil
	}
	mode := field(reflect.New(config.Elem()), "DefaultQueryExecMode")
	const highestMode = 15
	for number := int64(0); mode.CanInt() && number <= highestMode; number++ {
		mode.SetInt(number)
		if fmt.Sprint(mode.Interface()) == "exec" {
			return []any{mode.Interface()}
		}
	}
	return nil
}
