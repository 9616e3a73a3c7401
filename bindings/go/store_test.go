// SPDX-License-Identifier: MIT

package holdfast

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"
)

func TestKinds(t *testing.T) {
	s, expect := open(t)
	must(s.ReadLock(ctx, "rw"))
	must(s.ReadLock(ctx, "rw", Fair(), Note("second"), MaxHold(time.Hour)))
	expect(errOf(s.WriteLock(ctx, "rw", Wait(0))), ErrBusy)
	must(s.Semaphore(ctx, "permits", 3, Weight(2)))
	must(s.Semaphore(ctx, "permits", 3))
	expect(errOf(s.Semaphore(ctx, "permits", 3, Wait(time.Millisecond))), ErrBusy)
	expect(must(s.LockAll(ctx, []string{"a", "b", "a"}, MinHold(time.Hour))).Unlock(), nil)
	expect(errOf(s.Lock(ctx, "b", Wait(0))), ErrBusy)
}

func TestBadArguments(t *testing.T) {
	s, expect := open(t)
	for _, name := range []string{"", "a\x00b", "\xff", strings.Repeat("x", 2<<20)} {
		expect(errOf(s.Lock(ctx, name)), &Error{Code: "HF_EINVALID"})
	}
	expect(errOf(s.Lock(ctx, "a", Every("day"))), &Error{Code: "HF_EINVALID"})
}

func TestAContextEndsOnlyTheWait(t *testing.T) {
	s, expect := open(t)
	for i := range 500 {
		brief, cancel := context.WithTimeout(ctx, time.Duration(i)*time.Microsecond)
		g, err := s.Lock(brief, "a")
		cancel()
		if err != nil {
			expect(err, context.DeadlineExceeded)
			continue
		}
		expect(g.Context().Err(), nil)
		expect(g.Unlock(), nil)
	}
	must(s.Lock(ctx, "a", Wait(15*time.Second)))
}

func TestSuspendCounts(t *testing.T) {
	s, expect := open(t)
	g := must(s.Lock(ctx, "a"))
	s.agent.mu.Lock()
	g.asked.wall = g.asked.wall.Add(-time.Hour)
	g.check()
	s.agent.mu.Unlock()
	expect(context.Cause(g.Context()), ErrLost)
	expect(g.Unlock(), ErrLost)
}

func TestCloseEndsWaitsAndGrants(t *testing.T) {
	s, expect := open(t)
	g := must(s.Lock(ctx, "a"))
	closed := make(chan error)
	time.AfterFunc(50*time.Millisecond, func() { closed <- s.Close() })
	expect(errOf(s.Lock(ctx, "a")), ErrClosed)
	expect(<-closed, nil) // Close ends the waits before the grants
	expect(g.Unlock(), ErrLost)
}

func TestOnce(t *testing.T) {
	s, expect := open(t)
	broken := errors.New("broken")
	fails := func(context.Context, *Grant) ([]byte, error) { return nil, broken }
	labels := func(_ context.Context, g *Grant) ([]byte, error) { return []byte(g.Period()), nil }
	expect(errOf(s.Once(ctx, "a", fails)), ErrInvalid)
	expect(errOf(s.Once(ctx, "a", fails, Tries(1), Keep(time.Hour))), broken)
	expect(errOf(s.Once(ctx, "a", fails, Tries(1), Keep(time.Hour))), ErrGaveUp)
	day := []Option{Every("day"), Zone("UTC"), Offset(time.Hour), Period("2020-02-29"), Keep(366 * 24 * time.Hour)}
	must(s.Once(ctx, "b", labels, day...))
	if got := string(must(s.Once(ctx, "b", fails, day...))); got != "2020-02-29" {
		t.Fatalf("got the result %q", got)
	}
	cutShort := func(ctx context.Context, _ *Grant) ([]byte, error) { <-ctx.Done(); return nil, nil }
	expect(errOf(s.Once(ctx, "c", cutShort, Lease(time.Second), Keep(time.Hour))), ErrLost)
	expect(errOf(s.Once(ctx, "c", fails, Keep(time.Hour))), broken)
}
