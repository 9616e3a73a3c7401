// SPDX-License-Identifier: MIT

package holdfast

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"syscall"
	"testing"
	"time"
)

func expectReaped(t *testing.T, s *Store) {
	t.Helper()
	want := os.ErrProcessDone
	if runtime.GOOS == "windows" {
		want = syscall.EINVAL // Wait has released the process's handle
	}
	if err := s.agent.process.Signal(syscall.Signal(0)); !errors.Is(err, want) {
		t.Fatalf("the agent is not reaped: %v", err)
	}
}

func TestShutdownWithdrawsWaitsAndLetsWorkFinish(t *testing.T) {
	t.Parallel()
	url := newSharedStore(t)
	s, other := openAt(t, url), openAt(t, url)
	must(other.Lock(ctx, "busy"))
	waiter := inBackground(t, func() error { return errOf(s.Lock(ctx, "busy")) })
	until(t, "the waiter", func() bool { return claimsOn(other, "busy") == [2]int{1, 1} })

	var shutdown func() error
	must(s.Once(ctx, "job", func(ctx context.Context, _ *Grant) ([]byte, error) {
		shutdown = inBackground(t, func() error { return s.Shutdown(within(t, patience)) })
		expect(t, waiter(), ErrClosed)
		expect(t, errOf(s.Lock(ctx, "new")), ErrClosed)
		return []byte("first"), ctx.Err()
	}, Keep(time.Hour)))
	expect(t, shutdown(), nil)
	expectReaped(t, s)
	if claims := claimsOn(other, "busy"); claims != [2]int{1, 0} {
		t.Fatalf("the name has the holders and waiters %v", claims)
	}
	if got := string(must(other.Once(ctx, "job", returning("second"), Wait(0), Keep(time.Hour)))); got != "first" {
		t.Fatalf("got the result %q", got)
	}
	expect(t, s.Shutdown(ctx), nil)
}

func TestShutdownNeverReleasesTheLockOfRunningWork(t *testing.T) {
	t.Parallel()
	url := newSharedStore(t)
	s, other := openAt(t, url), openAt(t, url)
	_, err := s.Once(ctx, "slow", func(ctx context.Context, _ *Grant) ([]byte, error) {
		err := s.Shutdown(within(t, 100*time.Millisecond))
		expect(t, err, context.DeadlineExceeded)
		if !strings.Contains(err.Error(), `"slow"`) {
			t.Errorf("%q does not name the lock", err)
		}
		receive(t, ctx.Done())
		expect(t, errOf(other.Lock(context.Background(), "slow", Wait(300*time.Millisecond))), ErrBusy)
		return nil, nil
	}, Keep(time.Hour))
	expect(t, err, ErrLost)
}

func TestShutdownReportsADeadAgent(t *testing.T) {
	s, expect := open(t)
	expect(s.agent.process.Kill(), nil)
	receive(t, s.agent.exited)
	expect(s.Shutdown(ctx), ErrAgent)
}

func TestCloseReapsAnAgentThatHoldsNothing(t *testing.T) {
	s, expect := open(t)
	expect(must(s.Lock(ctx, "a")).Unlock(), nil)
	began := time.Now()
	expect(s.Close(), nil)
	if time.Since(began) < closePatience {
		expectReaped(t, s)
	}
}

// An agent that has opened SQLite renames files as it exits, so the caller could not yet remove the store's folder.
func TestAFailedOpenWaitsForItsAgent(t *testing.T) {
	skipOnWindows(t, "Windows has no sh")
	script := filepath.Join(t.TempDir(), "agent")
	slowExit := "'" + strings.Join(agentCommand(), "' '") + `'; sleep 0.2; rm "$0"`
	expect(t, os.WriteFile(script, []byte(slowExit), 0o600), nil)
	t.Setenv("HOLDFAST_AGENT", "sh "+script)
	began := time.Now()
	expect(t, errOf(Open(ctx, "memory:", RequireShared())), ErrUnsupported)
	if time.Since(began) < closePatience {
		expect(t, errOf(os.Stat(script)), os.ErrNotExist)
	}
}
