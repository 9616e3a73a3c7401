// SPDX-License-Identifier: MIT

package holdfast

import (
	"context"
	"errors"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"time"
)

// openWhileDown returns a lazy store, and its server, which is cut off.
func openWhileDown(t *testing.T, options ...Option) (*Store, *redis) {
	t.Parallel()
	server := startRedis(t)
	server.setDown(true)
	return openAt(t, server.url, append(options, Lazy())...), server
}

// openWithoutServer returns a lazy store whose server never comes up.
func openWithoutServer(t *testing.T) *Store {
	t.Parallel()
	return openAt(t, startProxy(t, "unix", "no-such-socket").url, Lazy())
}

// countLaunches returns the number of agents that the store has started since this call.
func countLaunches(s *Store) *atomic.Int32 {
	count, launch := new(atomic.Int32), s.launch
	s.launch = func() (*agent, error) {
		count.Add(1)
		return launch()
	}
	return count
}

func TestALazyStoreThatWasNeverUsedHasNoAgent(t *testing.T) {
	s := openWithoutServer(t)
	if got := s.String(); got != "holdfast store" {
		t.Fatalf("got %q", got)
	}
	expect(t, s.Shutdown(ctx), nil)
	expect(t, s.Close(), nil)
	expect(t, errOf(s.Lock(ctx, "a", Wait(time.Hour))), ErrClosed)
	expect(t, errOf(s.Info()), ErrClosed)
	if s.agent != nil {
		t.Fatal("an agent has started")
	}
}

func TestLazyCallsWithoutALimitTryOnce(t *testing.T) {
	s, server := openWhileDown(t, RequireShared())
	launches := countLaunches(s)
	_, _, errOfTry := s.TryLock(within(t, patience), "a")
	_, _, errOfHolders := s.Holders(within(t, patience), "a")
	for _, err := range []error{errOfTry, errOfHolders, errOf(s.Lock(ctx, "a")), errOf(s.Info())} {
		expect(t, err, ErrUnreachable)
	}
	if launches.Load() != 4 {
		t.Fatalf("four calls made %d attempts", launches.Load())
	}
	server.setDown(false)
	if info := must(s.Info()); !info.Shared || !strings.HasSuffix(s.String(), info.URL) {
		t.Fatalf("got %v and %v", info, s)
	}
	must(s.Lock(ctx, "a", Lease(time.Minute), Unattended()))
}

func TestALazyWaitEndsAtItsOwnLimit(t *testing.T) {
	s := openWithoutServer(t)
	cancellable, cancel := context.WithCancel(ctx)
	cancelled := inBackground(t, func() error { return errOf(s.Lock(cancellable, "a", Wait(time.Hour))) })
	closed := inBackground(t, func() error { return errOf(s.Lock(ctx, "a", Wait(time.Hour))) })

	began := time.Now()
	expect(t, errOf(s.Lock(ctx, "a", Wait(600*time.Millisecond))), ErrUnreachable)
	if time.Since(began) < 600*time.Millisecond {
		t.Fatal("the wait has ended early")
	}
	err := errOf(s.Lock(within(t, 600*time.Millisecond), "a"))
	expect(t, err, ErrUnreachable)
	expect(t, err, context.DeadlineExceeded)

	cancel()
	if err := cancelled(); !errors.Is(err, context.Canceled) || errors.Is(err, ErrUnreachable) {
		t.Fatalf("a cancellation gave %v", err)
	}
	expect(t, s.Shutdown(within(t, patience)), nil)
	expect(t, closed(), ErrClosed)
}

func TestALazyJobKeepsThePeriodOfItsCall(t *testing.T) {
	s, server := openWhileDown(t)
	launches := countLaunches(s)
	var period string
	done := inBackground(t, func() error {
		return errOf(s.Once(ctx, "job", func(_ context.Context, g *Grant) ([]byte, error) {
			period = g.Period()
			return nil, nil
		}, Every("1s"), Wait(time.Hour)))
	})
	until(t, "the first attempt", func() bool { return launches.Load() >= 1 })
	time.Sleep(3 * time.Second)
	cameUp := time.Now()
	server.setDown(false)
	expect(t, done(), nil)
	if began := must(time.Parse(time.RFC3339, period)); cameUp.Sub(began) < 2*time.Second {
		t.Fatalf("the store came up at %v, and the job has run for %s", cameUp, period)
	}
}

func TestALazyCrowdWaitsForALateServer(t *testing.T) {
	const crowd = 500
	s, server := openWhileDown(t)
	launches := countLaunches(s)
	var finished atomic.Int32
	outcomes := make(chan error, crowd)
	for range crowd {
		go func() {
			outcomes <- s.WithLock(ctx, "a", func(context.Context, *Grant) error {
				finished.Add(1)
				return nil
			}, Wait(time.Hour))
		}()
	}
	until(t, "several attempts", func() bool { return launches.Load() >= 4 })
	server.setDown(false)
	for range crowd {
		expect(t, receive(t, outcomes), nil)
	}
	t.Logf("%d of %d calls did not finish; %d agents started", crowd-finished.Load(), crowd, launches.Load())
	if finished.Load() != crowd || launches.Load() > crowd/5 {
		t.Fail()
	}
}

func TestALazyLeaderWaitsForALateServer(t *testing.T) {
	s, server := openWhileDown(t)
	launches := countLaunches(s)
	c := startCandidate(ctx, t, s)
	until(t, "a second attempt", func() bool { return launches.Load() >= 2 })
	server.setDown(false)
	receive(t, c.terms)
	expect(t, s.Shutdown(within(t, patience)), nil)
	expect(t, c.wait(), nil)
}

func TestALastingErrorEndsALazyWait(t *testing.T) {
	t.Parallel()
	wrongPassword := strings.Replace(startRedis(t).url, password, "wrong", 1)
	for url, want := range map[string]error{
		"nonsense://": ErrInvalid, wrongPassword: ErrRefused, "memory:": ErrUnsupported,
	} {
		s := openAt(t, url, Lazy(), RequireShared())
		expect(t, errOf(s.Lock(within(t, patience), "a")), want)
		expect(t, errOf(s.Info()), want)
	}
	expect(t, errOf(openAt(t, "memory:").Lock(ctx, "a", Lazy())), ErrInvalid)
}

func TestALazyAttemptAtASilentServerKeepsNobodyWaiting(t *testing.T) {
	t.Parallel()
	silent := must(net.Listen("tcp", "127.0.0.1:0"))
	defer silent.Close()
	s := openAt(t, "redis://"+silent.Addr().String()+"?server-timeout=5m", Lazy())
	first := inBackground(t, func() error { return errOf(s.Lock(ctx, "a", Wait(time.Hour))) })
	defer must(silent.Accept()).Close()
	expect(t, errOf(s.Lock(within(t, 100*time.Millisecond), "a")), context.DeadlineExceeded)
	expect(t, s.Shutdown(within(t, 100*time.Millisecond)), nil)
	expect(t, first(), ErrClosed)
}
