// SPDX-License-Identifier: MIT

package main

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"regexp"
	"runtime"
	"strings"
	"sync"
	"testing"
	"time"

	"gorm.io/gorm"
	"holdfast"
)

func TestAPanicOrGoexitRollsBackAndReleases(t *testing.T) {
	forEachLibrary(t, func(t trial, db holdfast.Database[send]) {
		for _, raised := range []any{errApplication, nil} {
			recovered := make(chan any)
			go func() {
				defer func() { recovered <- recover() }()
				t.Error("the call has returned", holdfast.Transact(ctx, t.store, db, t.names,
					func(ctx context.Context, tx send) error {
						if err := tx(ctx, t.deposit()); err != nil {
							return err
						}
						if raised == nil {
							runtime.Goexit()
						}
						panic(raised)
					}, holdfast.Key(t.name)))
			}()
			if got := <-recovered; got != raised {
				t.Fatalf("recovered %v, want %v", got, raised)
			}
			t.expectEnded()
			t.expectBalance(0)
		}
	})
}

func TestAContextEndsAtEachStep(t *testing.T) {
	for _, last := range []string{"^begin", "holdfast_(open|begin)", "work", "holdfast_(close|end)", "commit"} {
		t.Run(last, func(t *testing.T) {
			forEachLibrary(t, func(t trial, db holdfast.Database[send]) { cancelAtStep(t, db, last) })
		})
	}
}

func cancelAtStep(t trial, db holdfast.Database[send], last string) {
	brief, cancel := context.WithCancel(ctx)
	defer cancel()
	at := func(step string) {
		if regexp.MustCompile(last).MatchString(step) {
			cancel()
			time.Sleep(10 * time.Millisecond) // lets a rollback in the background begin, if there is one
		}
		if !t.isLocked() {
			t.Errorf("the lock is free at %q", step)
		}
	}
	err := holdfast.Transact(brief, t.store, watch(db, at), t.names, func(ctx context.Context, tx send) error {
		defer at("work")
		return tx(ctx, t.deposit())
	}, holdfast.Key(t.name))
	t.expectEnded()
	if last == "commit" {
		t.expect(err, nil)
		t.expectBalance(1)
	} else {
		t.expect(err, context.Canceled)
		t.expectBalance(0)
	}
}

func TestADeadlineEndsTheWaitInTheDatabase(t *testing.T) {
	forEachLibrary(t, func(t trial, db holdfast.Database[send]) {
		hasBegun, mayEnd, ended := make(chan bool), make(chan bool), make(chan error)
		rival := t.database()
		go func() {
			ended <- holdfast.Transact(ctx, nil, rival, nil, func(context.Context, *sql.Tx) error {
				hasBegun <- true
				<-mayEnd
				return nil
			}, holdfast.Key(t.name))
		}()
		<-hasBegun
		brief, cancel := context.WithTimeout(ctx, 200*time.Millisecond)
		defer cancel()
		err := holdfast.Transact(brief, t.store, db, t.names, nothing, holdfast.Key(t.name), holdfast.Wait(patience))
		close(mayEnd)
		t.expect(<-ended, nil)
		t.expect(err, context.DeadlineExceeded)
		t.expectEnded()
	})
}

func TestALostLockLeavesTheTransactionAlone(t *testing.T) {
	forEachLibrary(t, func(t trial, db holdfast.Database[send]) {
		t.expect(holdfast.Transact(ctx, t.store, db, t.names, func(ctx context.Context, tx send) error {
			t.store.Close()
			return tx(ctx, t.deposit())
		}), nil)
		t.expectBalance(1)
	})
}

func TestWorkThatHasSeenALossIsRolledBack(t *testing.T) {
	forEachLibrary(t, func(t trial, db holdfast.Database[send]) {
		t.expect(holdfast.Transact(ctx, t.store, db, t.names, func(ctx context.Context, tx send) error {
			t.store.Close()
			select {
			case <-holdfast.Lost(ctx):
				return tx(ctx, t.deposit())
			case <-time.After(patience):
				return errors.New("the work has not learned of the loss")
			}
		}, holdfast.Key(t.name)), holdfast.ErrRetry)
		t.expectBalance(0)
		t.expect(holdfast.Transact(ctx, nil, db, nil, func(ctx context.Context, tx send) error {
			holdfast.Lost(ctx)
			return tx(ctx, t.deposit())
		}, holdfast.Key(t.name)), nil)
		t.expectBalance(1)
	})
}

func TestWorkThatOutlastsItsLimitIsRepeatedAndNeverCommits(t *testing.T) {
	onPostgres(t, func(t trial) {
		runs, db := 0, t.database()
		call := func(limit holdfast.Option) error {
			return holdfast.Transact(ctx, t.store, db, t.names, func(ctx context.Context, tx *sql.Tx) error {
				runs++
				time.Sleep(time.Second)
				<-holdfast.Lost(ctx)
				return errOf(tx.Exec(t.deposit()))
			}, limit, holdfast.Retries(2))
		}
		t.expect(call(holdfast.MaxHold(time.Second)), holdfast.ErrRetry)
		t.expect(call(holdfast.Lease(time.Second)), holdfast.ErrRetry)
		t.expectBalance(0)
		if runs != 3+3 {
			t.Fatalf("two calls have run the work %d times", runs)
		}
	})
}

func TestATransactionThatBeginsDuringTheWaitIsLeftAlone(t *testing.T) {
	onPostgres(t, func(t trial) {
		conn := t.openPgx()
		db := watch(hideType(holdfast.FromPgx(conn), pgxLibrary{}), func(step string) {
			if step == "begin" {
				must(conn.Exec(ctx, "BEGIN; "+t.deposit()))
			}
		})
		t.expect(t.pay(ctx, db), holdfast.ErrTransaction)
		t.expectBalance(0)
		must(conn.Exec(ctx, "COMMIT"))
		t.expectBalance(1)
	})
}

func TestANestedCallIsRefused(t *testing.T) {
	forEachServer(t, func(t trial) {
		db := t.database()
		call := func(ctx context.Context) error {
			return holdfast.Transact(ctx, t.store, db, t.names, nothing, holdfast.Wait(time.Second))
		}
		var workContext context.Context
		t.expect(holdfast.Transact(ctx, t.store, db, t.names, func(own context.Context, _ *sql.Tx) error {
			workContext = own
			t.expect(call(context.Background()), holdfast.ErrTransaction)
			t.expect(holdfast.InstallGuards(own, db), holdfast.ErrTransaction)
			t.expect(holdfast.PruneGuards(own, db), holdfast.ErrTransaction)
			inGoroutine := make(chan error)
			go func() { inGoroutine <- call(own) }()
			t.expect(<-inGoroutine, holdfast.ErrTransaction)
			return nil
		}), nil)
		t.expect(call(workContext), nil)
	})
}

func TestWorkThatEndsItsOwnTransactionFails(t *testing.T) {
	forEachServer(t, func(t trial) {
		for _, end := range []func(*sql.Tx) error{(*sql.Tx).Commit, (*sql.Tx).Rollback} {
			t.expect(holdfast.Transact(ctx, t.store, t.database(), t.names, func(_ context.Context, tx *sql.Tx) error {
				_ = end(tx)
				return nil
			}), holdfast.ErrTransaction)
		}
	})
}

func TestAMistakenDatabaseIsReported(t *testing.T) {
	forEachServer(t, func(t trial) {
		call := func(dialect holdfast.Dialect, options ...*sql.TxOptions) error {
			return holdfast.Transact(ctx, t.store, holdfast.FromSQL(t.judge, dialect, options...), t.names, nothing)
		}
		t.expect(call(server{isMySQL: !t.server.isMySQL}.dialect()), holdfast.ErrInvalid)
		t.expect(call("sqlite"), holdfast.ErrTransaction)
		t.expect(call(t.server.dialect(), &sql.TxOptions{ReadOnly: true}), holdfast.ErrTransaction)
		t.expect(call(t.server.dialect(), nil, nil), holdfast.ErrInvalid)
	})
}

func TestInstallingIntoAnEmptyDatabase(t *testing.T) {
	forEachServer(t, func(t trial) {
		t = t.inNewDatabase("")
		db := holdfast.FromGorm(t.openGorm(gorm.Config{PrepareStmt: true}))
		t.expect(holdfast.Transact(ctx, t.store, db, t.names, nothing), holdfast.ErrTransaction)
		t.expect(holdfast.PruneGuards(ctx, db), holdfast.ErrTransaction)
		t.expect(holdfast.InstallGuards(ctx, db), nil)
		t.expect(holdfast.InstallGuards(ctx, t.database()), nil)
		t.expect(holdfast.Transact(ctx, t.store, db, t.names, nothing), nil)
		t.expect(holdfast.PruneGuards(ctx, db), nil)
	})
}

func TestACommitIsRefusedOrUnknown(t *testing.T) {
	onPostgres(t, func(t trial) {
		call := func(db holdfast.Database[send], statement string) error {
			return holdfast.Transact(ctx, t.store, db, t.names, func(ctx context.Context, tx send) error {
				return tx(ctx, statement)
			}, holdfast.Retries(3))
		}
		conn := t.openPgx()
		db := hideType(holdfast.FromPgx(conn), pgxLibrary{})
		err := call(db, "CREATE TEMP TABLE twice (n int UNIQUE INITIALLY DEFERRED); INSERT INTO twice VALUES (1), (1)")
		if err == nil || holdfast.IsInDoubt(err) {
			t.Fatalf("a deferred constraint gave %v", err)
		}
		t.expect(call(watch(db, func(step string) {
			if step == "commit" {
				conn.PgConn().Conn().Close()
			}
		}), t.deposit()), holdfast.ErrCommitUnknown)
	})
}

func TestACommitThatHangsEndsAfterItsGrace(t *testing.T) {
	onPostgres(t, func(t trial) {
		t.run("CREATE TABLE %s (n int UNIQUE INITIALLY DEFERRED)", t.name)
		insert := fmt.Sprintf("INSERT INTO %s VALUES (1)", t.name)
		rival := must(t.judge.Begin()) // the commit waits for this transaction's row
		defer rival.Rollback()
		must(rival.Exec(insert))
		brief, cancel := context.WithCancel(ctx)
		defer cancel()
		db := watch(hideType(t.database(), sqlLibrary{}), func(step string) {
			if step == "commit" {
				cancel()
			}
		})
		work := func(ctx context.Context, tx send) error { return tx(ctx, insert) }
		err := holdfast.Transact(brief, t.store, db, t.names, work)
		if !holdfast.IsInDoubt(err) {
			t.Fatalf("a commit without an answer gave %v", err)
		}
		t.expect(err, context.Canceled)
		t.expectEnded()
	})
}

func TestAnErrorThatOnlyLooksLikeAConflictIsUnchanged(t *testing.T) {
	forEachServer(t, func(t trial) {
		own := errors.New("Error 1020: access denied by the payment service")
		work := func(context.Context, *sql.Tx) error { return own }
		err := holdfast.Transact(ctx, t.store, t.database(), t.names, work, holdfast.Retries(3))
		if err != own {
			t.Fatalf("got %v, want the work's own error", err)
		}
	})
}

func TestAResultIsReplayedOrRolledBack(t *testing.T) {
	type receipt struct {
		ID     int64
		Note   string
		hidden int
	}
	forEachLibrary(t, func(t trial, db holdfast.Database[send]) {
		pay := func(result receipt) (receipt, error) {
			return holdfast.TransactResult(ctx, nil, db, nil, func(ctx context.Context, tx send) (receipt, error) {
				return result, tx(ctx, t.deposit())
			}, holdfast.Key(t.name))
		}
		t.expect(errOf(pay(receipt{hidden: 1})), holdfast.ErrInvalid)
		t.expectBalance(0)
		first := receipt{ID: 1<<62 + 1, Note: strings.Repeat("東京", 20000)}
		if must(pay(first)) != first || must(pay(receipt{})) != first {
			t.Fatal("the result has changed")
		}
		t.expectBalance(1)
	})
}

func TestAsJSONGivesEveryCallerTheCopy(t *testing.T) {
	type user struct {
		ID       int64
		Password string `json:"-"`
		visits   int
	}
	forEachServer(t, func(t trial) {
		db := t.database()
		work := func(_ context.Context, tx *sql.Tx) (*user, error) {
			return &user{1<<62 + 1, "secret", 3}, errOf(tx.Exec(t.deposit()))
		}
		plain := []holdfast.Option{holdfast.Key(t.name), holdfast.AsJSON()}
		periodic := append(plain, holdfast.Every("day"), holdfast.Period("2020-02-29"), holdfast.Keep(366*24*time.Hour))
		for _, options := range [][]holdfast.Option{plain, plain, periodic, periodic} {
			got, err := holdfast.TransactResult(ctx, t.store, db, nil, work, options...)
			if err != nil || *got != (user{ID: 1<<62 + 1}) {
				t.Fatalf("got %v, %v", got, err)
			}
		}
		t.expect(holdfast.Transact(ctx, nil, db, nil, nothing, plain...), holdfast.ErrInvalid)
		t.expect(errOf(holdfast.TransactResult(ctx, t.store, db, t.names, work, plain[1])), holdfast.ErrInvalid)
		t.expectBalance(2)
	})
}

func TestAPeriodHasItsLabelAndALimitedResult(t *testing.T) {
	forEachServer(t, func(t trial) {
		db := t.database()
		run := func(padding int) (string, error) {
			work := func(ctx context.Context, tx *sql.Tx) (string, error) {
				return holdfast.PeriodOf(ctx) + strings.Repeat(" ", padding), errOf(tx.Exec(t.deposit()))
			}
			return holdfast.TransactResult(ctx, t.store, db, t.names, work,
				holdfast.Key(t.name), holdfast.Every("day"), holdfast.Period("2020-02-29"), holdfast.Wait(patience),
				holdfast.Keep(366*24*time.Hour))
		}
		t.expect(errOf(run(64<<10)), holdfast.ErrInvalid)
		if first, second := must(run(0)), must(run(1)); first != "2020-02-29" || second != first {
			t.Fatalf("the results are %q and %q", first, second)
		}
		t.expectBalance(1)
	})
}

func TestTheDatabaseConfirmsAPeriodThatTheStoreHasAsDone(t *testing.T) {
	forEachLibrary(t, func(t trial, db holdfast.Database[send]) {
		tomorrow := holdfast.Period(time.Now().UTC().AddDate(0, 0, 1).Format(time.DateOnly))
		request := holdfast.Request([]byte("fee"))
		options := []holdfast.Option{holdfast.Every("day"), holdfast.Zone("UTC"), tomorrow, request}
		pay := func(key, result string) (string, error) {
			work := func(ctx context.Context, tx send) (string, error) { return result, tx(ctx, t.deposit()) }
			return holdfast.TransactResult(ctx, t.store, db, t.names, work, append(options, holdfast.Key(key))...)
		}
		mail := func(context.Context, *holdfast.Grant) ([]byte, error) { return []byte("mailed"), nil }
		must(t.store.Once(ctx, t.name+":mail", mail, options...))
		for i := 0; i < 2; i++ { // the first refusal must leave no mark
			t.expect(errOf(pay(t.name+":mail", "paid")), holdfast.ErrMismatch)
		}
		t.expectBalance(0)

		must(pay(t.name+":fee", "first"))
		must(t.store.Lock(ctx, t.name)) // the confirmation does not wait for the names
		options = append(options, holdfast.Wait(time.Second))
		if got := must(pay(t.name+":fee", "second")); got != "first" {
			t.Fatalf("got %q, want the first result", got)
		}
		t.expectBalance(1)
	})
}

func TestDuplicatesInManyGoroutines(t *testing.T) {
	forEachServer(t, func(t trial) {
		const orders, copies = 10, 4
		db := holdfast.FromSQL(t.openPool(), t.server.dialect(), &sql.TxOptions{Isolation: sql.LevelSerializable})
		work := func(_ context.Context, tx *sql.Tx) error { return errOf(tx.Exec(t.deposit())) }
		var group sync.WaitGroup
		for i := 0; i < orders*copies; i++ {
			names := t.names[:i%2] // half of the callers take no lock
			key := holdfast.Key(fmt.Sprint(t.name, ":", i/copies))
			group.Add(1)
			go func() {
				defer group.Done()
				if err := holdfast.Transact(ctx, t.store, db, names, work, key, holdfast.Retries(100)); err != nil {
					t.Error(err)
				}
			}()
		}
		group.Wait()
		t.expectBalance(orders)
	})
}
