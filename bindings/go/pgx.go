// SPDX-License-Identifier: MIT

package holdfast

import (
	"context"
	"fmt"
	"reflect"
	"strings"
)

// FromPgx adapts a *pgxpool.Pool, a *pgxpool.Conn or a *pgx.Conn, so that the work gets a pgx.Tx. The pgx.TxOptions,
// if given, apply to each transaction. A call on a connection that is inside a transaction returns [ErrTransaction].
func FromPgx[T pgxTx[Tag, Row], Options, Tag any, Row row](db pgxDB[T, Options, Tag], options ...Options) Database[T] {
	return Database[T]{
		Dialect: PostgresDialect,
		Begin: func(ctx context.Context) (tx T, _ Session, err error) {
			if isInPgxTransaction(db) { // other code has begun it during the wait for the locks
				return tx, nil, errPgxInTransaction
			}
			tx, err = db.BeginTx(ctx, firstOrZero(options))
			if err != nil {
				return tx, nil, err
			}
			return tx, newPgxSession[Tag, Row](db, tx), nil
		},
		Exec: func(ctx context.Context, statement string) error {
			_, err := db.Exec(ctx, statement)
			return err
		},
		checkHandle: func() error {
			if isInPgxTransaction(db) {
				return errPgxInTransaction
			}
			return checkTxOptions(len(options))
		},
	}
}

var errPgxInTransaction = fail("HF_ETRANSACTION",
	"the connection is inside a transaction; end that one first, or use LockIn and OnceIn in it")

type pgxDB[T, Options, Tag any] interface {
	BeginTx(context.Context, Options) (T, error)
	Exec(context.Context, string, ...any) (Tag, error)
}

type pgxQuerier[Tag any, Row row] interface {
	Exec(context.Context, string, ...any) (Tag, error)
	QueryRow(context.Context, string, ...any) Row
}

type pgxTx[Tag any, Row row] interface {
	pgxQuerier[Tag, Row]
	Commit(context.Context) error
	Rollback(context.Context) error
}

type pgxSender[Tag any, Row row] struct {
	target    pgxQuerier[Tag, Row]
	queryArgs []any
}

func (s pgxSender[Tag, Row]) Exec(ctx context.Context, statement string) error {
	_, err := s.target.Exec(ctx, statement)
	return err
}

func (s pgxSender[Tag, Row]) Query(ctx context.Context, statement string) (value string, err error) {
	err = s.target.QueryRow(ctx, statement, s.queryArgs...).Scan(&value)
	return value, err
}

type pgxSession[Tag any, Row row] struct {
	pgxSender[Tag, Row]
	tx pgxTx[Tag, Row]
	db any
}

func newPgxSession[Tag any, Row row](db any, tx pgxTx[Tag, Row]) Session {
	return pgxSession[Tag, Row]{pgxSender[Tag, Row]{tx, pgxQueryArgs(tx)}, tx, db}
}

func (s pgxSession[Tag, Row]) Commit(ctx context.Context) error { return s.tx.Commit(ctx) }

func (s pgxSession[Tag, Row]) Rollback(ctx context.Context) error { return s.tx.Rollback(ctx) }

func (s pgxSession[Tag, Row]) prepareToAsk(usual asker) asker {
	if hasNoPgxHooks(s.tx) && isInPgxTransaction(s.tx) { // pgx reports a COMMIT that rolls back
		return func(context.Context, question) error { return nil }
	}
	if db, ok := s.db.(pgxQuerier[Tag, Row]); ok && isFromPgx(db) {
		return func(ctx context.Context, q question) error { return q(ctx, pgxSender[Tag, Row]{db, s.queryArgs}) }
	}
	return usual
}

// hasNoPgxHooks reports that tx has neither a wrapper nor a tracer, so that no other code runs in its Commit. Nor can
// another goroutine send a statement then, because pgx allows only one at a time to use a transaction.
func hasNoPgxHooks(tx any) bool {
	if !isFromPgx(tx) {
		return false
	}
	conn := callGetter(reflect.ValueOf(tx).MethodByName("Conn"))
	if !conn.IsValid() {
		return false
	}
	tracer := field(callGetter(conn.MethodByName("Config")), "Tracer")
	return tracer.IsValid() && tracer.IsZero()
}

func isFromPgx(value any) bool {
	t := reflect.TypeOf(value)
	return t.Kind() == reflect.Pointer && strings.HasPrefix(t.Elem().PkgPath(), "github.com/jackc/pgx/")
}

// wasPgxClosed reports whether pgx has sent no statement because its connection was closed already.
func wasPgxClosed(err error) bool {
	unsent, ok := err.(interface{ SafeToRetry() bool })
	return ok && unsent.SafeToRetry() && err.Error() == "conn closed"
}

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
