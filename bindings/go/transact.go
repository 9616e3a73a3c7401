// SPDX-License-Identifier: MIT

package holdfast

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"
)

// Transact locks the names, runs work in a new transaction of db, commits, and releases the locks. The database
// refuses the transaction if a later holder of one of the names has been there. Transact returns nil only after the
// commit has succeeded, even if a lock was lost meanwhile. The database needs the schema of [InstallGuards].
//
// With the option [Key], the work is done once: a mark commits with it, and later calls return nil without running it.
// A call needs names, a key, or both. With a key alone, store may be nil.
//
// The work must send all its statements through tx, and must neither commit nor roll back. If it returns an error,
// the transaction is rolled back and Transact returns that same error, except that a deadlock or a serialization
// failure is wrapped in [ErrRetry]. A panic or [runtime.Goexit] also rolls back and releases. A lost lock does not
// cancel the work's context, and rolls back only work that has called [Lost].
//
// If ctx ends before the commit is sent, the transaction is rolled back, even if the work returns nil. A commit that is
// under way gets 10 s more.
//
// A goroutine that the work starts must use the work's context. Otherwise a nested Transact is not refused, and may
// wait for the outer call's lock. A goroutine or a hook that sends a statement after the work can roll the transaction
// back, which many drivers hide. So Transact confirms the commit with the server, and returns [ErrTransaction] if it
// has not happened.
//
// The options are:
//   - [Wait], which limits the sum of all waits: for the locks, in the database, and over retries. Without it, the wait
//     for the locks has no limit, and each wait for another transaction in the database lasts at most 10 s
//   - [Fair], [Lease], [Unattended], [MaxHold], [MinHold] and [Note], as for [Store.Lock]
//   - [Key], and with it [Request] and [Keep]
//   - [Every], and with it [Zone], [Offset] and [Period], to do the key's work once in each period; this needs a store
//   - [Retries]
//
// After [ErrBusy], [ErrStale], [ErrRetry], [ErrMismatch], [ErrInvalid] or [ErrUnsupported], nothing was committed.
// [ErrTransaction] reports a mistake, such as a call inside the work of another one. After [ErrCommitUnknown], the
// work may have been committed. With [Every], [ErrMismatch] can also mean that the period is done in the store but
// not in this database; each database needs its own key.
func Transact[T any](ctx context.Context, store *Store, db Database[T], names []string,
	work func(ctx context.Context, tx T) error, options ...Option) error {
	p, err := newPlan(store, names, options)
	if p.asJSON {
		err = fail("HF_EINVALID", "AsJSON applies only to TransactResult")
	}
	if err != nil {
		meterOf(store).count(transactionsFailed)
		return err
	}
	_, err = transact(ctx, p, db, func(ctx context.Context, tx T) ([]byte, error) {
		return emptyResult(), work(ctx, tx)
	})
	return err
}

// TransactResult is [Transact] for work that has a result. With a [Key], the result commits with the work, and later
// calls return it. The type R decides how it is stored and read: []byte as it is, string as text in UTF-8, and any
// other type as JSON, through encoding/json.
//
// If a result would not come back equal, the transaction is rolled back with [ErrInvalid]. Examples are a value in
// an unexported field, a string that is not UTF-8, and an int inside an any, which JSON turns into a float64. The
// error names the field, and the option [AsJSON] accepts such a result. With [Every], a result above 64 KiB is refused.
// A type with an Equal method, such as time.Time, is compared by that method, and an empty slice or map equals a nil
// one. An integer that would be rounded is an error even with AsJSON.
//
// [ErrResultLost] means that the work was done before, but its stored result is lost or does not fit into R. Without
// AsJSON, a result fits only if nothing of it is dropped or changed, and a type with its own UnmarshalJSON or
// UnmarshalText decides that by itself. So do not remove a field from R while marks with that field exist. If you add
// a field, it is zero in the old results, and a program that still has the old type cannot read the new results.
//
// A result from another language may be JSON. A []byte then gets the JSON text, and a string gets a JSON string without
// its quotes, or "" for null. Python's decimals, UUIDs and times, and Node's dates, arrive as objects such as
// {"holdfast:decimal": "19.90"}, which fit a struct with that tag or a json.RawMessage. src/stores/formats.md lists
// them. On MySQL, a result must be smaller than half of max_allowed_packet, because it is sent in hexadecimal.
func TransactResult[T, R any](ctx context.Context, store *Store, db Database[T], names []string,
	work func(ctx context.Context, tx T) (R, error), options ...Option) (R, error) {
	var none, result R
	p, err := newPlan(store, names, options)
	if err != nil {
		meterOf(store).count(transactionsFailed)
		return none, err
	}
	encode, decode := encodeAs[R], decodeAs[R]
	if p.asJSON {
		encode, decode = encodeCopy[R], decodeCopy[R]
	}
	out, err := transact(ctx, p, db, func(ctx context.Context, tx T) (_ []byte, err error) {
		result, err = work(ctx, tx)
		if err != nil || p.key == "" {
			return nil, err
		}
		return encode(result)
	})
	if err != nil {
		return none, err
	}
	if out.wasDone || p.asJSON {
		return decode(out.stored)
	}
	return result, nil
}

// A storedWork is the application's work. It returns its result in the stored form.
type storedWork[T any] func(ctx context.Context, tx T) ([]byte, error)

// An outcome is the success of this call or, if wasDone, of an earlier one. Beside an error, it has what the metrics
// cannot tell from that error.
type outcome struct {
	stored  []byte
	wasDone bool
	wasBusy bool // the wait for a lock has timed out
	wasLost bool // a lock was lost before the attempt failed
}

// transact makes the first attempt, and the retries that the caller has allowed.
func transact[T any](ctx context.Context, p plan, db Database[T], work storedWork[T]) (outcome, error) {
	m, isCounted := meterOf(p.store), false
	defer func() {
		if !isCounted { // as after a panic of the work
			m.count(transactionsFailed)
		}
	}()
	if db.Begin == nil {
		return outcome{}, fail("HF_EINVALID", "the Database has no Begin; set it, or use an adapter such as FromSQL")
	}
	if err := db.check(ctx); err != nil {
		return outcome{}, err
	}
	attempt := runLocked[T]
	if p.once != nil {
		attempt = runInPeriod[T]
	}
	for retries := 0; ; retries++ {
		out, err := attempt(ctx, p, db, work)
		canRetry := errors.Is(err, ErrStale) || errors.Is(err, ErrRetry)
		if !canRetry || retries == p.retries {
			m.countAttempt(out, err)
			isCounted = true
			return out, err
		}
		if outcomeOfAttempt(out, err) == transactionsStale {
			m.countAttempt(out, err)
		}
		if sleep(ctx, p.limit.shorten(randomPause(retries))) != nil {
			return outcome{}, fmt.Errorf("%w before a retry: %w", ctx.Err(), err)
		}
		m.count(transactionsRetried)
	}
}

// randomPause keeps rivals from meeting again. Its limit doubles from 10 ms to 320 ms.
func randomPause(earlierPauses int) time.Duration {
	return rand.N(10 * time.Millisecond << min(earlierPauses, 5))
}

func sleep(ctx context.Context, d time.Duration) error {
	select {
	case <-time.After(d):
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (p plan) acquire(ctx context.Context, req request) reply {
	req.Wait = p.limit.left()
	return p.store.acquire(ctx, req)
}

// runInPeriod takes the store's lock of a periodic job around runLocked. The database's mark decides whether the
// period is done. The store gets a copy, which spares later callers the locks and shows in "holdfast jobs".
func runInPeriod[T any](ctx context.Context, p plan, db Database[T], work storedWork[T]) (outcome, error) {
	r := p.acquire(ctx, *p.once)
	if r.Status == "HF_DONE" {
		return confirmPeriod(ctx, p, db, r)
	}
	if r.err != nil {
		return outcome{wasBusy: outcomeOfWait(r.err) == acquiresBusy}, r.err
	}
	defer r.grant.Unlock()
	p.key, p.keep, p.grants = r.Key, p.keepInPeriod(r), []*Grant{r.grant}
	out, err := runLocked(ctx, p, db, work)
	if err == nil {
		// If this fails, the next caller finds the database's mark and completes the store's.
		_ = r.grant.complete(out.stored, 0)
	}
	return out, err
}

// confirmPeriod asks the database about a period that the store has as done, since the store's mark may stem from
// another database or a plain Once. The reply has no key to ask for if the database may have forgotten the period.
func confirmPeriod[T any](ctx context.Context, p plan, db Database[T], done reply) (outcome, error) {
	if done.Key == "" {
		stored, err := done.storedResult()
		return outcome{stored: stored, wasDone: true}, err
	}
	job := p.key
	p.key, p.keep = done.Key, done.Keep
	return runTransaction(ctx, p, db, func(context.Context, T) ([]byte, error) {
		return nil, fail("HF_MISMATCH", "the store has this period of %s as done, but this database has no mark of "+
			"it; give each database and each plain Once its own key. After a restore of the database, "+
			"'holdfast forget' with that name lets the period run again", quote(job))
	})
}

// runLocked holds the locks of the names from before the transaction begins until it has ended.
func runLocked[T any](ctx context.Context, p plan, db Database[T], work storedWork[T]) (outcome, error) {
	if len(p.mutex.Names) > 0 {
		r := p.acquire(ctx, p.mutex)
		if r.err != nil {
			return outcome{wasBusy: outcomeOfWait(r.err) == acquiresBusy}, r.err
		}
		defer r.grant.Unlock()
		p.grants = append(p.grants, r.grant)
	}
	if slices.ContainsFunc(p.grants, func(g *Grant) bool { return len(g.stamps) == 0 }) {
		return outcome{}, fail("HF_EUNSUPPORTED", "this store's grants have no fence, so they cannot be guarded; "+
			"use a store that has fences, or a Key without names")
	}
	p.lockedAt = time.Now()
	ctx, endWork := workContext(ctx, meterOf(p.store), p.grants)
	defer endWork()
	out, err := runTransaction(ctx, p, db, work)
	out.wasLost = err != nil && slices.ContainsFunc(p.grants, (*Grant).isLost)
	return out, err
}
