// SPDX-License-Identifier: MIT

package holdfast

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"errors"
	"testing"
)

// A candidate leads until it is told to stop, and reports each term and why it has ended.
type candidate struct {
	terms  chan *Grant
	causes chan error
	wait   func() error
}

func startCandidate(ctx context.Context, t *testing.T, s *Store) candidate {
	c := candidate{terms: make(chan *Grant, 9), causes: make(chan error, 9)}
	c.wait = inBackground(t, func() error {
		return s.Lead(ctx, "leader", func(ctx context.Context, g *Grant) error {
			c.terms <- g
			<-ctx.Done()
			c.causes <- context.Cause(ctx)
			return ctx.Err()
		})
	})
	return c
}

func TestALeaderStandsByAgainAfterALoss(t *testing.T) {
	s, expect := open(t)
	running, stop := context.WithCancel(ctx)
	defer stop()
	c := startCandidate(running, t, s)
	lose(receive(t, c.terms))
	expect(receive(t, c.causes), ErrLost)
	receive(t, c.terms)
	stop()
	expect(c.wait(), nil)
	must(s.Lock(ctx, "leader", Wait(0)))
}

func TestALeaderStandsByAgainAfterItsGuardHasRefusedIt(t *testing.T) {
	s, expect := open(t)
	refusing := Tx{exec: func(context.Context, string, ...any) error { return ErrStale }}
	terms := 0
	expect(s.Lead(ctx, "leader", func(ctx context.Context, g *Grant) error {
		if terms++; terms == 1 {
			return g.Guard(ctx, refusing)
		}
		return ErrStale // another lock's refusal is the work's own error
	}), ErrStale)
	if terms != 2 {
		t.Fatalf("got %d terms, want 2", terms)
	}
}

func TestShutdownHandsTheLeadOver(t *testing.T) {
	t.Parallel()
	url := newSharedStore(t)
	first, second, third := openAt(t, url), openAt(t, url), openAt(t, url)
	leader := startCandidate(ctx, t, first)
	receive(t, leader.terms)
	successor, standby := startCandidate(ctx, t, second), startCandidate(ctx, t, third)
	until(t, "the standbys", func() bool { return claimsOn(first, "leader") == [2]int{1, 2} })

	expect(t, third.Shutdown(within(t, patience)), nil)
	expect(t, standby.wait(), nil)
	expect(t, first.Shutdown(within(t, patience)), nil)
	expect(t, receive(t, leader.causes), ErrClosed)
	expect(t, leader.wait(), nil)
	receive(t, successor.terms)
}

func TestLeadReturnsWhatCannotPass(t *testing.T) {
	s, expect := open(t)
	broken := errors.New("broken")
	fails := func(context.Context, *Grant) error { return broken }
	expect(s.Lead(ctx, "a", fails), broken)
	expect(s.Lead(ctx, "a", func(context.Context, *Grant) error { return nil }), nil)
	expect(s.Lead(ctx, "", fails), ErrInvalid)
	expect(s.Lead(ctx, "a", fails, Wait(0)), ErrInvalid)
	must(s.ReadLock(ctx, "a", Wait(0)))
	expect(s.Lead(ctx, "a", fails), ErrConflict)
}

func TestALeaderMayPassErrClosedUpAfterASignal(t *testing.T) {
	s, expect := open(t)
	running, stop := context.WithCancel(ctx)
	defer stop()
	expect(s.Lead(running, "leader", func(context.Context, *Grant) error {
		stop()
		s.refuseCalls()
		return errOf(s.Lock(ctx, "item"))
	}), nil)
}

func TestLeadReturnsErrorsThatNoShutdownHasCaused(t *testing.T) {
	s, expect := open(t)
	expect(s.Lead(ctx, "leader", func(context.Context, *Grant) error { return sql.ErrTxDone }), sql.ErrTxDone)
	for _, own := range []error{errors.New("the last flush has failed"), errors.Join(ErrCommitUnknown, sql.ErrTxDone)} {
		running, stop := context.WithCancel(ctx)
		expect(s.Lead(running, "leader", func(context.Context, *Grant) error {
			stop()
			return own
		}), own)
	}
}

func TestALeaderMayEndWithADriversErrorOnlyWhenItWasStopped(t *testing.T) {
	s := openAt(t, "memory:", Lazy())
	for _, err := range []error{sql.ErrTxDone, driver.ErrBadConn, errors.New("conn closed")} {
		expect(t, s.unlessStopped(ctx, "a", err), err)
		expect(t, s.unlessStopped(within(t, 0), "a", err), nil)
	}
	expect(t, s.unlessStopped(ctx, "a", ErrClosed), ErrClosed) // of another store
}
