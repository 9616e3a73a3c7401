// SPDX-License-Identifier: MIT

package main

import (
	"bytes"
	"context"
	"database/sql"
	"errors"
	"fmt"
	"slices"
	"strings"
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

// storeAsText stores a mark as OnceIn of 0.4.0 did, which passed the key as text. A nil result leaves the mark bare,
// as work did that committed halfway.
func (t trial) storeAsText(db *sql.DB, key string, result []byte) {
	t.Helper()
	values := "($1::text, '', $2, '10 minutes', '2100-01-01')"
	if t.server.isMySQL {
		values = "(CONVERT(? USING utf8mb4), '', ?, 600000, '2100-01-01')"
	}
	t.expect(errOf(db.Exec("INSERT INTO holdfast_done VALUES "+values, key, result)), nil)
}

// expectMarks checks the names of all marks that begin with the trial's name, without that beginning. It leaves out
// those that the test has let expire, because any transaction may prune them.
func (t trial) expectMarks(want ...string) {
	t.Helper()
	var got []string
	for rows := must(t.judge.Query("SELECT name FROM holdfast_done WHERE expires_at > '2021-01-01'")); rows.Next(); {
		var name string
		t.expect(rows.Scan(&name), nil)
		if ending, ok := strings.CutPrefix(name, t.name+":"); ok {
			got = append(got, ending)
		}
	}
	slices.Sort(got)
	t.expectText(fmt.Sprintf("%q", got), fmt.Sprintf("%q", want))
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

func TestAKeyIsNotTheGarbledNameOfAnother(t *testing.T) {
	forEachServer(t, func(t trial) {
		latin1 := t.openPoolIn("latin1")
		for _, ending := range []string{"é", "Ã©", "Ã¶", "ö", "é\x00", "Ã©\x00", "Ã¶\x00", "ö\x00"} {
			t.expectText(t.onceIn(latin1, t.name+ending, ending), ending)
			t.expectText(t.onceIn(latin1, t.name+ending, "again"), ending)
		}
	})
}

func TestAGarbledMarkIsReadButNotWritten(t *testing.T) {
	forEachServer(t, func(t trial) {
		latin1, key := t.openPoolIn("latin1"), t.name+":é"
		t.storeAsText(latin1, key, []byte("stored"))
		t.expectMarks("Ã©")
		t.expectText(t.onceIn(latin1, key, "again"), "stored")
		t.expectMarks("Ã©")

		tx := t.begin(latin1, nil)
		other := holdfast.Request([]byte("other"))
		t.expect(errOf(holdfast.OnceIn(ctx, t.server.adaptTx(tx), key, nil, other)), holdfast.ErrMismatch)
		t.expect(tx.Commit(), nil)

		t.run("UPDATE holdfast_done SET expires_at = '2020-01-01' WHERE name = '%s:Ã©'", t.name)
		t.expectText(t.onceIn(latin1, key, "anew"), "anew")
		t.expectText(t.onceIn(latin1, t.name+":ö", "first"), "first")
		t.expectMarks("é", "ö")
	})
}

func TestMarksThatWereStoredAsTextAreDone(t *testing.T) {
	forEachServer(t, func(t trial) {
		latin1 := t.openPoolIn("latin1")
		t.expectFound(t.judge, t.name+"plain")
		t.expectFound(t.judge, t.name+"大阪")
		t.expectFound(latin1, t.name+"東京")
		t.expectFound(latin1, t.name+"Ã©")
		if t.server.isMySQL {
			t.expectFound(t.judge, t.name+"\x00")
			t.expectFound(t.judge, t.name+"ü\x00")
			t.expectFound(latin1, t.name+"ä\x00")
			t.expectFound(latin1, t.name+"\xff")
		}
		var version string
		t.expect(t.judge.QueryRow("SELECT version()").Scan(&version), nil)
		if strings.Contains(version, "MariaDB") {
			t.expectFound(t.judge, t.name+"\xed\xa0\x80") // a surrogate
		}
	})
}

func (t trial) expectFound(db *sql.DB, key string) {
	t.Helper()
	t.storeAsText(db, key+"1", []byte("stored"))
	t.expectText(t.onceIn(db, key+"1", "again"), "stored")
	t.storeAsText(db, key+"2", nil)
	t.expectText(t.onceIn(db, key+"2", "again"), "")
}

func TestDuplicatesOfAGarbledKeyRunOnce(t *testing.T) {
	forEachServer(t, func(t trial) {
		latin1 := t.openPoolIn("latin1")
		t.expect(together(24, func(i int) error {
			tx := t.begin(latin1, nil)
			work := func() ([]byte, error) { return nil, errOf(tx.Exec(t.deposit())) }
			_, err := holdfast.OnceIn(ctx, t.server.adaptTx(tx), fmt.Sprint(t.name, "é", i/4), work)
			return errors.Join(err, tx.Commit())
		}), nil)
		t.expectBalance(6)
	})
}

func TestADatabaseThatCannotHoldTheKey(t *testing.T) {
	onPostgres(t, func(t trial) {
		t = t.inNewDatabase("ENCODING 'LATIN1' LOCALE 'C' TEMPLATE template0")
		t.expect(holdfast.InstallGuards(ctx, t.database()), nil)
		t.expectFound(t.judge, "東京")
		t.expectText(t.onceIn(t.judge, "大阪", "first"), "first")
		t.expectText(t.transactOnce(t.judge, "大阪", "again"), "first")
		t.expectText(t.onceIn(t.openPoolIn("utf8"), "大阪", "again"), "first")
	})
}

func TestNoCharsetChangesAResult(t *testing.T) {
	onMySQL(t, func(t trial) {
		conn := t.openPool()
		conn.SetMaxOpenConns(1)
		must(conn.Exec("SET character_set_client = utf8mb4, character_set_connection = latin1"))
		t.expectText(t.onceIn(conn, t.name, "東京\xff"), "東京\xff")
		t.expectText(t.onceIn(conn, t.name, "again"), "東京\xff")

		large := string(bytes.Repeat([]byte("\xff東"), t.packetSize()/7)) // in hexadecimal, it would exceed the packet
		t.storeAsText(t.judge, t.name+"-large", []byte(large))
		t.expectText(t.onceIn(t.judge, t.name+"-large", "again"), large)
		latin1 := t.openPoolIn("latin1")
		t.storeAsText(latin1, t.name+"é\x00", []byte(large))
		t.expectText(t.onceIn(latin1, t.name+"é\x00", "again"), large)
	})
}

func TestAnAriaTableRulesOutOnlySavepoints(t *testing.T) {
	onMySQL(t, func(t trial) {
		var version string
		if t.expect(t.judge.QueryRow("SELECT version()").Scan(&version), nil); !strings.Contains(version, "MariaDB") {
			t.Skip("only MariaDB has Aria")
		}
		t = t.withProtectedAccount()
		t.run("CREATE TABLE rates ENGINE = Aria SELECT 1 AS rate")
		pool := t.openPoolIn("latin1")
		pay := func(key string, outcome error) error {
			tx := t.begin(pool, readCommitted)
			t.expect(tx.QueryRow("SELECT rate FROM rates").Scan(new(int)), nil)
			_, err := holdfast.OnceIn(ctx, holdfast.MySQL(tx), key, func() ([]byte, error) {
				t.expect(holdfast.LockIn(ctx, holdfast.MySQL(tx), t.names, func() error {
					return errOf(tx.Exec(t.deposit()))
				}), nil)
				return nil, outcome
			})
			return errors.Join(err, tx.Commit())
		}
		t.expectWith(pay("é", errApplication), sql.ErrTxDone, "Aria")
		t.expectBalance(0)
		t.storeAsText(pool, "ö", []byte("stored"))
		t.expect(errors.Join(pay("é", nil), pay("é", errApplication), pay("ö", errApplication)), nil)
		t.expectBalance(1)

		grant, tx := must(t.store.Lock(ctx, t.name)), t.begin(pool, readCommitted)
		t.expect(tx.QueryRow("SELECT rate FROM rates").Scan(new(int)), nil)
		t.expect(grant.Guard(ctx, holdfast.MySQL(tx)), nil)
		_, err := holdfast.OnceIn(ctx, holdfast.MySQL(tx), "é", nil, holdfast.Request([]byte("other")))
		t.expect(err, holdfast.ErrMismatch)
		t.expect(tx.Commit(), nil)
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
		t.transactOnce(t.judge, t.name+"ö", "done")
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
