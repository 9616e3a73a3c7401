// SPDX-License-Identifier: MIT

package holdfast

import (
	"context"
	"errors"
	"os"
	"testing"
	"time"
)

func TestTryLock(t *testing.T) {
	s, expect := open(t)
	first, ok, err := s.TryLock(ctx, "a")
	if first == nil || !ok || err != nil {
		t.Fatalf("a free name gave %v, %v, %v", first, ok, err)
	}
	if second, ok, err := s.TryLock(ctx, "a"); second != nil || ok || err != nil {
		t.Fatalf("a busy name gave %v, %v, %v", second, ok, err)
	}
	time.AfterFunc(50*time.Millisecond, func() { first.Unlock() })
	if _, ok, err := s.TryLock(ctx, "a", Wait(patience)); !ok {
		t.Fatalf("a try with Wait gave %v", err)
	}
	_, _, err = s.TryLock(ctx, "")
	expect(err, ErrInvalid)
}

func TestWithLockUnlocksAfterEachOutcome(t *testing.T) {
	s, expect := open(t)
	for _, outcome := range []error{nil, errors.New("broken")} {
		err := s.WithLock(ctx, "a", func(context.Context, *Grant) error {
			expect(errOf(s.Lock(ctx, "a", Wait(0))), ErrBusy)
			return outcome
		}, Wait(0))
		if err != outcome {
			t.Fatalf("got %v, want %v", err, outcome)
		}
	}
	defer func() {
		if recover() == nil {
			t.Fatal("the panic has ended in WithLock")
		}
		must(s.Lock(ctx, "a", Wait(0)))
	}()
	_ = s.WithLock(ctx, "a", func(context.Context, *Grant) error { panic("broken") }, Wait(0))
}

func TestALossDoesNotPassForAShutdown(t *testing.T) {
	s, expect := open(t)
	broken := errors.New("broken")
	for _, outcome := range []error{nil, context.Canceled, broken} {
		work := func(ctx context.Context, g *Grant) error {
			lose(g)
			receive(t, ctx.Done())
			expect(context.Cause(ctx), ErrLost)
			return outcome
		}
		_, errOfOnce := s.Once(ctx, "a", func(ctx context.Context, g *Grant) ([]byte, error) {
			return nil, work(ctx, g)
		}, Keep(time.Hour))
		for _, err := range []error{errOfOnce, s.WithLock(ctx, "b", work)} {
			expect(err, ErrLost)
			if errors.Is(err, context.Canceled) || errors.Is(err, broken) != (outcome == broken) {
				t.Fatalf("work that returned %v gave %v", outcome, err)
			}
		}
	}
}

func TestWorkWhoseContextHasEnded(t *testing.T) {
	s, expect := open(t)
	for name, c := range map[string]struct {
		returned, want error
		options        []Option
		result         string
	}{
		"stops with an error": {context.Canceled, context.Canceled, nil, "second"},
		"stops silently":      {nil, context.Canceled, []Option{Interruptible()}, "second"},
		"finishes":            {nil, nil, nil, "first"},
	} {
		options := append(c.options, Keep(time.Hour))
		interrupted, interrupt := context.WithCancel(ctx)
		_, err := s.Once(interrupted, name, func(context.Context, *Grant) ([]byte, error) {
			interrupt()
			return []byte("first"), c.returned
		}, options...)
		interrupt()
		expect(err, c.want)
		if got := string(must(s.Once(ctx, name, returning("second"), options...))); got != c.result {
			t.Errorf("after work that %s, the result is %q", name, got)
		}
	}
}

func TestExtend(t *testing.T) {
	s, expect := open(t)
	g := must(s.Lock(ctx, "a", Lease(2*time.Second)))
	expect(g.Extend(ctx, time.Hour), nil)
	expect(g.Extend(ctx, time.Second), nil)
	expect(g.Extend(ctx, 0), ErrInvalid)
	time.Sleep(2100 * time.Millisecond)
	expect(errOf(s.Lock(ctx, "a", Wait(0))), ErrBusy)
	expect(g.Unlock(), nil)
	expect(g.Extend(ctx, time.Hour), ErrNotOwner)

	g = must(s.Lock(ctx, "a", Lease(time.Hour)))
	lose(g)
	expect(g.Extend(ctx, time.Hour), ErrLost)
}

// To the agent, a client whose mutex is taken looks like a paused program. $HOLDFAST_TEST_STORE chooses a server.
func TestOnlyAnUnattendedLeaseSurvivesAPause(t *testing.T) {
	t.Parallel()
	const watchdog = 3 * time.Second
	url := os.Getenv("HOLDFAST_TEST_STORE")
	if url == "" {
		url = "memory:"
	}
	s := openAt(t, url, Watchdog(watchdog))
	plain := must(s.Lock(ctx, "plain", Lease(time.Hour)))
	unattended := must(s.Lock(ctx, "unattended", Lease(time.Hour), Unattended()))
	if plain.Left() > watchdog {
		t.Fatalf("a grant that depends on pings has %v left", plain.Left())
	}
	s.agent.mu.Lock()
	time.Sleep(watchdog + time.Second)
	s.agent.mu.Unlock()
	until(t, "the agent's confirmation", func() bool { return unattended.Left() > 0 || unattended.ctx.Err() != nil })
	expect(t, errOf(s.Lock(ctx, "unattended", Wait(0))), ErrBusy)
	expect(t, unattended.Unlock(), nil)
	expect(t, plain.Unlock(), ErrLost)
}

func TestAnUnattendedLeaseEndsOnTime(t *testing.T) {
	s, expect := open(t)
	if left := must(s.Lock(ctx, "long", Lease(time.Hour), Unattended())).Left(); left < 50*time.Minute {
		t.Fatalf("a lease of an hour has %v left", left)
	}
	g := must(s.Lock(ctx, "short", Lease(time.Second), Unattended()))
	receive(t, g.Context().Done())
	expect(g.Unlock(), ErrLost)
}

func TestOptionsThatDoNotApply(t *testing.T) {
	s, expect := open(t)
	for _, option := range []Option{Unattended(), Interruptible(), RequireShared()} {
		expect(errOf(s.Lock(ctx, "a", option)), ErrInvalid)
	}
	expect(errOf(Open(ctx, "memory:", Unattended())), ErrInvalid)
	must(s.Semaphore(ctx, "permits", 2))
	expect(errOf(s.Semaphore(ctx, "permits", 3)), ErrConflict)
}

func TestWithLockRunsNoWorkWithoutItsLock(t *testing.T) {
	s, expect := open(t)
	work := func(context.Context, *Grant) error { return errors.New("the work has run") }
	expect(s.WithLock(within(t, 0), "a", work), context.DeadlineExceeded)
	expectFigures(t, s.Metrics(), figures{"requests_total attempt": 0})
}
