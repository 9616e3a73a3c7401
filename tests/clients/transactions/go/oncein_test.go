// SPDX-License-Identifier: MIT

package main

import (
	"bytes"
	"context"
	"database/sql"
	"fmt"
	"testing"

	"github.com/jackc/pgx/v5"
	"holdfast"
)

// onceIn commits a OnceIn whose work would return result, and returns what the call has returned.
func (t trial) onceIn(db *sql.DB, key, result string) string {
	t.Helper()
	tx := must(db.Begin())
	defer tx.Rollback()
	got, err := holdfast.OnceIn(ctx, t.server.adaptTx(tx), key, func() ([]byte, error) { return []byte(result), nil })
	t.expect(err, nil)
	t.expect(tx.Commit(), nil)
	return string(got)
}

// transactOnce is onceIn for TransactResult.
func (t trial) transactOnce(db *sql.DB, key, result string) string {
	t.Helper()
	work := func(context.Context, *sql.Tx) ([]byte, error) { return []byte(result), nil }
	database := holdfast.FromSQL(db, t.server.dialect())
	got, err := holdfast.TransactResult(ctx, nil, database, nil, work, holdfast.Key(key))
	t.expect(err, nil)
	return string(got)
}

// onceAsText sends the statements of the earlier OnceIn, which passed the key as text, and returns the state.
func (t trial) onceAsText(db *sql.DB, key, result string) (state string) {
	t.Helper()
	try, complete := "SELECT * FROM holdfast_try_once($1, '', 60000, 1000)", "SELECT holdfast_complete($1, $2)"
	if t.server.isMySQL {
		try, complete = "CALL holdfast_try_once(?, '', 60000, 1000)", "CALL holdfast_complete(?, ?)"
	}
	tx := must(db.Begin())
	defer tx.Rollback()
	t.expect(tx.QueryRow(try, key).Scan(&state, new([]byte)), nil)
	if state == "run" {
		t.expect(errOf(tx.Exec(complete, key, []byte(result))), nil)
	}
	t.expect(tx.Commit(), nil)
	return state
}

func (t trial) openPoolIn(charset string) *sql.DB {
	t.server.charset = charset
	return t.openPool()
}

func (t trial) expectText(got, want string) {
	t.Helper()
	if got != want {
		t.Fatalf("got %.100q, want %.100q", got, want)
	}
}

func TestNoCharsetMergesOrSplitsKeys(t *testing.T) {
	forEachServer(t, func(t trial) {
		charsets := []string{"utf8", "latin1", "gbk", "win1252"}
		if t.server.isMySQL {
			charsets = []string{"utf8mb4", "utf8mb3", "latin1", "gbk", "ascii", "binary"}
		}
		for _, charset := range charsets {
			odd := t.openPoolIn(charset)
			for _, ending := range []string{"東京", "大阪", "é", "😀", "😁", "?", "\xff", "\xfe", "\x00a", "\x00b", `'\`} {
				key := t.name + charset + ending
				t.expectText(t.onceIn(odd, key, key), key)
				t.expectText(t.onceIn(odd, key, "again"), key)
				t.expectText(t.onceIn(t.judge, key, "again"), key)
				t.expectText(t.transactOnce(odd, key, "again"), key)
				t.expectText(t.transactOnce(t.judge, key+"2", key), key)
				t.expectText(t.onceIn(odd, key+"2", "again"), key)
			}
		}
	})
}

func TestAKeyIsNotTheEarlierNameOfAnother(t *testing.T) {
	forEachServer(t, func(t trial) {
		latin1 := t.openPoolIn("latin1")
		for _, ending := range []string{"é", "Ã©", "Ã¶", "ö"} {
			t.expectText(t.onceIn(latin1, t.name+ending, ending), ending)
			t.expectText(t.onceIn(latin1, t.name+ending, "again"), ending)
		}
	})
}

func TestMarksAreSharedWithClientsThatSendKeysAsText(t *testing.T) {
	forEachServer(t, func(t trial) {
		latin1 := t.openPoolIn("latin1")
		t.expectShared(latin1, t.name+"東京")
		t.expectShared(t.judge, t.name+"大阪")
		if t.server.isMySQL {
			t.expectShared(t.judge, t.name+"\x00")
			t.expectShared(latin1, t.name+"\xff")
		}
	})
}

func (t trial) expectShared(db *sql.DB, key string) {
	t.Helper()
	t.expectText(t.onceAsText(db, key+"1", "earlier"), "run")
	t.expectText(t.onceIn(db, key+"1", "again"), "earlier")
	t.expectText(t.onceIn(db, key+"2", "first"), "first")
	t.expectText(t.onceAsText(db, key+"2", "again"), "done")
}

func TestADatabaseThatCannotHoldTheKey(t *testing.T) {
	onPostgres(t, func(t trial) {
		t = t.inNewDatabase("ENCODING 'LATIN1' LOCALE 'C' TEMPLATE template0")
		t.expect(holdfast.InstallGuards(ctx, t.database()), nil)
		t.expectShared(t.judge, "東京")
		t.expectText(t.transactOnce(t.judge, "東京2", "again"), "first")
		t.expectText(t.onceIn(t.openPoolIn("utf8"), "東京2", "again"), "first")
	})
}

func TestNoCharsetChangesAResult(t *testing.T) {
	onMySQL(t, func(t trial) {
		conn := t.openPool()
		conn.SetMaxOpenConns(1)
		must(conn.Exec("SET character_set_client = utf8mb4, character_set_connection = latin1"))
		t.expectText(t.onceIn(conn, t.name, "東京\xff"), "東京\xff")
		t.expectText(t.onceIn(conn, t.name, "again"), "東京\xff")

		var packet int
		t.expect(t.judge.QueryRow("SELECT @@max_allowed_packet").Scan(&packet), nil)
		large := string(bytes.Repeat([]byte("\xff東"), packet/7)) // in hexadecimal, it would exceed the packet
		t.expectText(t.onceIn(t.openPoolIn("latin1"), t.name+"-large", large), large)
		t.expectText(t.onceIn(t.judge, t.name+"-large", "again"), large)
		var hours string
		const left = "SELECT TIMESTAMPDIFF(HOUR, UTC_TIMESTAMP(3), expires_at) FROM holdfast_done WHERE name = ?"
		t.expect(t.judge.QueryRow(left, t.name+"-large").Scan(&hours), nil)
		t.expectText(hours, "23")
	})
}

// A wrapper is a pgx.Tx that cannot be compared, because of its slice.
type wrapper struct {
	pgx.Tx
	labels []string
}

func TestOnceInTakesAWrappedTransaction(t *testing.T) {
	onPostgres(t, func(t trial) {
		tx := wrapper{must(t.openPgx().Begin(ctx)), []string{"traced"}}
		t.expect(errOf(holdfast.OnceIn(ctx, holdfast.Pgx(tx), t.name, func() ([]byte, error) {
			return nil, errOf(tx.Exec(ctx, t.deposit()))
		})), nil)
		t.expect(tx.Commit(ctx), nil)
		t.expectBalance(1)
	})
}

func TestOnceInReportsThatEarlierSuccessesAreLost(t *testing.T) {
	forEachServer(t, func(t trial) {
		tx := must(t.openPool().Begin())
		must(tx.Exec(t.deposit()))
		_, err := holdfast.OnceIn(ctx, t.server.adaptTx(tx), t.name, func() ([]byte, error) {
			must(tx.Exec("ROLLBACK"))
			return nil, errApplication
		})
		t.expect(err, holdfast.ErrTransaction)
		t.expect(err, errApplication)
		t.expect(tx.Commit(), sql.ErrTxDone)
	})
}

func TestOnceInReportsADeadlockThatCostsTheTransaction(t *testing.T) {
	onMySQL(t, func(t trial) {
		other := newTrial(t.T, t.server)
		rival := must(t.openPool().Begin())
		for i := 0; i < 50; i++ { // the server's victim is the smaller transaction
			must(rival.Exec(fmt.Sprintf("INSERT INTO account VALUES ('%s-%d', 0)", t.name, i)))
		}
		must(rival.Exec(other.deposit()))
		tx := must(t.openPool().Begin())
		must(tx.Exec(t.deposit()))
		rivalEnded := make(chan error)
		_, err := holdfast.OnceIn(ctx, holdfast.MySQL(tx), t.name, func() ([]byte, error) {
			go func() { rivalEnded <- errOf(rival.Exec(t.deposit())) }()
			return nil, errOf(tx.Exec(other.deposit()))
		})
		t.expect(<-rivalEnded, nil)
		t.expect(rival.Rollback(), nil)
		t.expect(err, holdfast.ErrRetry)
		t.expect(tx.Commit(), sql.ErrTxDone)
	})
}

func TestOnceInGivesTheSharedCodes(t *testing.T) {
	forEachServer(t, func(t trial) {
		tx := must(t.judge.BeginTx(ctx, &sql.TxOptions{ReadOnly: true}))
		defer tx.Rollback()
		t.expect(errOf(holdfast.OnceIn(ctx, t.server.adaptTx(tx), "", nil)), holdfast.ErrInvalid)
		t.expect(errOf(holdfast.OnceIn(ctx, t.server.adaptTx(tx), t.name, nil)), holdfast.ErrTransaction)
	})
}

func TestInterruptedWorkOfOnceInIsNotMarked(t *testing.T) {
	forEachServer(t, func(t trial) {
		db := t.openPool()
		tx := must(db.Begin())
		defer tx.Rollback()
		interrupted, interrupt := context.WithCancel(ctx)
		defer interrupt()
		_, err := holdfast.OnceIn(interrupted, t.server.adaptTx(tx), t.name, func() ([]byte, error) {
			t.expect(errOf(tx.Exec(t.deposit())), nil)
			interrupt()
			return []byte("first"), nil
		})
		t.expect(err, context.Canceled)
		t.expect(tx.Commit(), nil)
		t.expectBalance(0)
		t.expectText(t.onceIn(db, t.name, "second"), "second")
	})
}

func TestOnceInInsideTransact(t *testing.T) {
	forEachServer(t, func(t trial) {
		db := holdfast.FromSQL(t.openPoolIn("latin1"), t.server.dialect())
		t.transactOnce(t.judge, t.name+"ö", "done under only one of its two names")
		t.expect(holdfast.Transact(ctx, t.store, db, t.names, func(ctx context.Context, tx *sql.Tx) error {
			call := func(key string, outcome error) error {
				return errOf(holdfast.OnceIn(ctx, t.server.adaptTx(tx), t.name+key, func() ([]byte, error) {
					t.expect(errOf(tx.Exec(t.deposit())), nil)
					return nil, outcome
				}))
			}
			for _, outcome := range []error{errApplication, nil, nil} {
				t.expect(call("e", outcome), outcome)
				t.expect(call("é", outcome), outcome)
			}
			return call("ö", errApplication)
		}, holdfast.Key(t.name)), nil)
		t.expectBalance(2)
	})
}

func TestOnceInWithoutHoldfastOpen(t *testing.T) {
	forEachServer(t, func(current trial) {
		t := current.inNewDatabase("")
		t.expect(holdfast.InstallGuards(ctx, t.database()), nil)
		if t.server.isMySQL {
			t.run("DROP PROCEDURE holdfast_open")
		} else {
			t.run("DROP FUNCTION holdfast_open")
		}
		for _, pool := range []*sql.DB{t.openPoolIn("latin1"), t.openPoolOf(bunDriver)} {
			t.expectText(t.onceIn(pool, "é", "first"), "first")
			t.expectText(t.onceIn(pool, "é", "again"), "first")
		}

		pool := current.openPoolOf(bunDriver)
		current.onceIn(pool, t.name, "first")
		current.run("UPDATE holdfast_done SET result = NULL WHERE name = '%s'", t.name)
		t.expectText(current.onceIn(pool, t.name, "again"), "") // only holdfast_open takes this mark for done
	})
}
