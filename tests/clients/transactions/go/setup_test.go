// SPDX-License-Identifier: MIT

package main

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"os"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"gorm.io/gorm"
	"gorm.io/gorm/logger"
	"holdfast"
)

// patience bounds a wait that only a fault makes long.
const patience = time.Minute

var (
	ctx       = context.Background()
	started   = time.Now().UnixNano()
	lastTrial atomic.Int64
)

// A trial is one test on one server. Its name is that of its account, its lock and its key.
type trial struct {
	*testing.T
	server server
	store  *holdfast.Store
	judge  *sql.DB // has its own connections, so it sees only what is committed
	name   string
	names  []string
}

func forEachServer(t *testing.T, test func(trial)) {
	addresses := strings.Fields(os.Getenv("HF_DATABASES"))
	if len(addresses) == 0 {
		t.Fatal("there are no databases; run these tests with the script test")
	}
	for _, address := range addresses {
		s := must(parseServer(address, ""))
		t.Run(s.url.Scheme, func(t *testing.T) { test(newTrial(t, s)) })
	}
}

func onPostgres(t *testing.T, test func(trial)) {
	forEachServer(t, func(t trial) {
		if !t.server.isMySQL {
			test(t)
		}
	})
}

func onMySQL(t *testing.T, test func(trial)) {
	forEachServer(t, func(t trial) {
		if t.server.isMySQL {
			test(t)
		}
	})
}

func newTrial(inner *testing.T, s server) trial {
	name := fmt.Sprintf("go_%d_%d", started, lastTrial.Add(1))
	t := trial{T: inner, server: s, store: must(holdfast.Open(ctx, "memory:")), name: name, names: []string{name}}
	t.Cleanup(func() { t.store.Close() })
	t.judge = t.openPool()
	t.run("INSERT INTO account VALUES ('%s', 0)", name)
	return t
}

func (t trial) openPool() *sql.DB { return t.openPoolOf("pgx") }

func (t trial) openPoolOf(postgresDriver string) *sql.DB {
	db, _, err := t.server.open(postgresDriver)
	t.expect(err, nil)
	t.Cleanup(func() { db.Close() })
	return db
}

func (t trial) openPgx() *pgx.Conn {
	conn := must(pgx.Connect(ctx, t.server.dataSource("pgx")))
	t.Cleanup(func() { conn.Close(ctx) })
	return conn
}

func (t trial) openGorm(config gorm.Config) *gorm.DB {
	config.Logger = logger.Discard
	db := must(t.server.openGorm(&config))
	t.Cleanup(func() { must(db.DB()).Close() })
	return db
}

func (t trial) database() holdfast.Database[*sql.Tx] {
	return holdfast.FromSQL(t.openPool(), t.server.dialect())
}

// inNewDatabase returns the trial in an empty database, which has neither the guards nor the accounts.
func (t trial) inNewDatabase(settings string) trial {
	t.run("CREATE DATABASE %s %s", t.name, settings)
	outer := t
	t.Cleanup(func() { outer.run("DROP DATABASE %s", t.name) })
	t.server = t.server.withPath("/" + t.name)
	t.judge = t.openPool()
	return t
}

func (t trial) run(format string, args ...any) {
	t.Helper()
	_, err := t.judge.Exec(fmt.Sprintf(format, args...))
	t.expect(err, nil)
}

func (t trial) deposit() string {
	return fmt.Sprintf("UPDATE account SET balance = balance + 1 WHERE id = '%s'", t.name)
}

func (t trial) expect(got, want error) {
	t.Helper()
	if !errors.Is(got, want) {
		t.Fatalf("got %v, want %v", got, want)
	}
}

func (t trial) expectBalance(want int) {
	t.Helper()
	var got int
	t.expect(t.judge.QueryRow(fmt.Sprintf("SELECT balance FROM account WHERE id = '%s'", t.name)).Scan(&got), nil)
	if got != want {
		t.Fatalf("the balance is %d, want %d", got, want)
	}
}

func (t trial) isLocked() bool {
	grant, err := t.store.Lock(ctx, t.name, holdfast.Wait(0))
	if err == nil {
		_ = grant.Unlock()
	}
	return errors.Is(err, holdfast.ErrBusy)
}

// expectEnded checks that neither the lock nor the account's row is held.
func (t trial) expectEnded() {
	t.Helper()
	if t.isLocked() {
		t.Fatal("the lock is still held")
	}
	t.run("SELECT 1 FROM account WHERE id = '%s' FOR UPDATE NOWAIT", t.name)
}

func errOf[T any](_ T, err error) error { return err }

func nothing[T any](context.Context, T) error { return nil }

// A send runs a statement in a transaction, whatever its library.
type send func(ctx context.Context, statement string) error

// forEachLibrary tests each library and driver on each server, through a Database that hides their types.
func forEachLibrary(t *testing.T, test func(trial, holdfast.Database[send])) {
	forEachServer(t, func(outer trial) {
		run := func(name string, open func(trial) holdfast.Database[send]) {
			outer.Run(name, func(inner *testing.T) {
				t := newTrial(inner, outer.server)
				test(t, open(t))
			})
		}
		run("sql", func(t trial) holdfast.Database[send] { return hideType(t.database(), sqlLibrary{}) })
		run("sqlx", func(t trial) holdfast.Database[send] {
			l := must(openSqlx(t.server)).(sqlxLibrary)
			t.Cleanup(func() { l.db.Close() })
			return hideType(l.database(), l)
		})
		run("gorm", func(t trial) holdfast.Database[send] {
			return hideType(holdfast.FromGorm(t.openGorm(gorm.Config{})), gormLibrary{})
		})
		run("gorm-prepared", func(t trial) holdfast.Database[send] {
			return hideType(holdfast.FromGorm(t.openGorm(gorm.Config{PrepareStmt: true})), gormLibrary{})
		})
		if !outer.server.isMySQL {
			run("pgx", func(t trial) holdfast.Database[send] {
				return hideType(holdfast.FromPgx(t.openPgx()), pgxLibrary{})
			})
		}
	})
}

func hideType[T any](db holdfast.Database[T], l interface {
	exec(context.Context, T, string) error
}) holdfast.Database[send] {
	begin := func(ctx context.Context) (send, holdfast.Session, error) {
		tx, session, err := db.Begin(ctx)
		return func(ctx context.Context, statement string) error { return l.exec(ctx, tx, statement) }, session, err
	}
	return holdfast.Database[send]{Dialect: db.Dialect, Begin: begin, Exec: db.Exec}
}

// A watchedSession calls a function before each of its steps, and after the transaction has ended.
type watchedSession struct {
	holdfast.Session
	at func(step string)
}

func watch(db holdfast.Database[send], at func(step string)) holdfast.Database[send] {
	begin := db.Begin
	db.Begin = func(ctx context.Context) (send, holdfast.Session, error) {
		at("begin")
		tx, session, err := begin(ctx)
		return tx, watchedSession{session, at}, err
	}
	return db
}

func (s watchedSession) Exec(ctx context.Context, statement string) error {
	s.at(statement)
	return s.Session.Exec(ctx, statement)
}

func (s watchedSession) Query(ctx context.Context, statement string) (string, error) {
	s.at(statement)
	return s.Session.Query(ctx, statement)
}

func (s watchedSession) Commit(ctx context.Context) error {
	s.at("commit")
	defer s.at("ended")
	return s.Session.Commit(ctx)
}

func (s watchedSession) Rollback(ctx context.Context) error {
	defer s.at("ended")
	return s.Session.Rollback(ctx)
}
