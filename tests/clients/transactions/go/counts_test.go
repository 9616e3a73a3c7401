// SPDX-License-Identifier: MIT

package main

import (
	"context"
	"database/sql"
	"errors"
	"log"
	"maps"
	"os"
	"strings"
	"testing"
	"time"

	"holdfast"
)

// counts maps the value of a label to the increase of its series.
type counts map[string]float64

func increase(before, after holdfast.Snapshot, name, label string) counts {
	found := counts{}
	for _, family := range after.Families {
		if family.Name != "holdfast_client_"+name {
			continue
		}
		for _, sample := range family.Samples {
			if old, _ := before.Value(family.Name, sample.Labels[label]); old != sample.Value {
				found[sample.Labels[label]] = sample.Value - old
			}
		}
	}
	return found
}

// watchOutcomes returns a function that checks a call's error, and what has been counted since the last check.
func (t trial) watchOutcomes(read func() holdfast.Snapshot) func(got, want error, outcomes counts) {
	before := read()
	return func(got, want error, outcomes counts) {
		t.Helper()
		t.expect(got, want)
		after := read()
		if found := increase(before, after, "transactions_total", "outcome"); !maps.Equal(found, outcomes) {
			t.Fatalf("got %v, want %v", found, outcomes)
		}
		before = after
	}
}

func TestTransactCountsEachOutcome(t *testing.T) {
	forEachServer(t, func(t trial) {
		check, db, key := t.watchOutcomes(t.store.Metrics), t.openDriver("pgx"), holdfast.Key(t.name)
		check(t.pay(ctx, db, key), nil, counts{"committed": 1})
		check(t.pay(ctx, db, key), nil, counts{"repeated": 1})
		check(t.pay(ctx, db, holdfast.Retries(-1)), holdfast.ErrInvalid, counts{"failed": 1})
		conflict := func(context.Context, send) error { return holdfast.ErrRetry }
		check(holdfast.Transact(ctx, t.store, db, t.names, conflict, holdfast.Retries(2)), holdfast.ErrRetry,
			counts{"retried": 2, "failed": 1})

		rival := must(t.store.Lock(ctx, t.name))
		check(t.pay(ctx, db, holdfast.Wait(0)), holdfast.ErrBusy, counts{"busy": 1})
		brief, cancel := context.WithTimeout(ctx, 50*time.Millisecond)
		defer cancel()
		check(t.pay(brief, db), context.DeadlineExceeded, counts{"busy": 1})
		t.expect(rival.Unlock(), nil)

		pool := t.openPool()
		unconfirmed := watch(hideType(holdfast.FromSQL(pool, t.server.dialect()), sqlLibrary{}), func(step string) {
			if step == "ended" {
				pool.Close()
			}
		})
		check(t.pay(ctx, unconfirmed), holdfast.ErrCommitUnknown, counts{"unknown": 1})

		defer func() { check(recover().(error), os.ErrInvalid, counts{"failed": 1}) }()
		_ = holdfast.Transact(ctx, t.store, db, t.names, func(context.Context, send) error { panic(os.ErrInvalid) })
	})
}

func TestEachStaleAttemptIsCounted(t *testing.T) {
	forEachServer(t, func(t trial) {
		check, db, short := t.watchOutcomes(t.store.Metrics), t.openDriver("pgx"), holdfast.Lease(200*time.Millisecond)
		old := must(t.store.Lock(ctx, t.name))
		t.expect(old.Unlock(), nil)
		isOvertaken := false
		slow := watch(db, func(string) {
			if !isOvertaken {
				isOvertaken = true
				check(t.pay(ctx, db), nil, counts{"committed": 1})
			}
		})
		check(t.pay(ctx, slow, short, holdfast.Retries(1)), nil, counts{"stale": 1, "retried": 1, "committed": 1})
		check(old.Guard(ctx, t.server.adaptTx(t.begin(t.judge, nil))), holdfast.ErrStale, counts{"stale": 1})
		check(holdfast.Transact(ctx, t.store, db, t.names, func(ctx context.Context, _ send) error {
			<-holdfast.Lost(ctx)
			return nil
		}, short), holdfast.ErrRetry, counts{"stale": 1})
	})
}

func TestWorkWithoutAStoreCountsOnceInTheProcess(t *testing.T) {
	forEachServer(t, func(t trial) {
		check, before, tx := t.watchOutcomes(holdfast.Metrics), holdfast.Metrics(), t.begin(t.judge, readCommitted)
		t.hold(t.name)
		check(t.lock(tx, t.name, holdfast.Wait(0)), holdfast.ErrBusy, counts{"busy": 1})
		check(t.waiterInTransact(t.database(), 0)(t.name), holdfast.ErrBusy, counts{"busy": 1})
		if waits := increase(before, holdfast.Metrics(), "prefix_waits_total", "prefix"); waits[t.name] != 2 &&
			waits["(other)"] != 2 { // earlier tests may have used up the series
			t.Errorf("the waits are %v", waits)
		}
		once := func(tx *sql.Tx) error {
			work := func() ([]byte, error) { return nil, nil }
			return errOf(holdfast.OnceIn(ctx, t.server.adaptTx(tx), t.name, work, holdfast.Wait(0)))
		}
		check(once(tx), nil, counts{})
		check(once(t.begin(t.judge, readCommitted)), holdfast.ErrBusy, counts{"busy": 1})
		check(errors.Join(tx.Commit(), once(t.begin(t.judge, readCommitted))), nil, counts{"repeated": 1})
	})
}

// This test must come before the take-overs of lockin_test.go, which can use up the log's lines for a minute.
func TestATakeOverIsCountedAndLogged(t *testing.T) {
	var logged strings.Builder
	log.SetOutput(&logged)
	defer log.SetOutput(os.Stderr)
	onMySQL(t, func(t trial) {
		t = t.inNewDatabase("")
		t.expect(holdfast.InstallGuardsWith(ctx, t.database(), holdfast.InstallOptions{TakeOver: time.Second}), nil)
		silent := must(t.store.Lock(ctx, t.name))
		t.expect(errors.Join(silent.Guard(ctx, holdfast.MySQL(t.begin(t.openPool(), nil))), silent.Unlock()), nil)
		t.expect(holdfast.Transact(ctx, t.store, t.database(), t.names, nothing[*sql.Tx], holdfast.Wait(patience)), nil)
		count, _ := t.store.Metrics().Value("holdfast_client_take_overs_total")
		if count != 1 || !strings.Contains(logged.String(), " s name="+t.name) {
			t.Errorf("got %v take-overs, and the log %q", count, logged.String())
		}
	})
}
