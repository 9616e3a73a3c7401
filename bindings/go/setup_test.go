// SPDX-License-Identifier: MIT

package holdfast

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"testing"
	"time"
)

const patience = time.Minute // for anything that must happen

var ctx = context.Background()

// TestMain prefers $HOLDFAST_AGENT, then the command that make has built in this checkout, then the one on the PATH.
func TestMain(m *testing.M) {
	built := must(filepath.Abs("../../build/cli/holdfast"))
	if _, err := os.Stat(built); err == nil && os.Getenv("HOLDFAST_AGENT") == "" {
		os.Setenv("HOLDFAST_AGENT", built)
	}
	if _, err := exec.LookPath(agentCommand()[0]); err != nil {
		fmt.Fprintln(os.Stderr, errCannotStart(err))
		os.Exit(1)
	}
	os.Exit(m.Run())
}

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func errOf[T any](_ T, err error) error { return err }

func expect(t *testing.T, got, want error) {
	t.Helper()
	if !errors.Is(got, want) {
		t.Fatalf("got %v, want %v", got, want)
	}
}

func until(t *testing.T, what string, condition func() bool) {
	t.Helper()
	for began := time.Now(); !condition(); time.Sleep(10 * time.Millisecond) {
		if time.Since(began) > patience {
			t.Fatalf("waited in vain for %s", what)
		}
	}
}

func within(t *testing.T, d time.Duration) context.Context {
	limited, cancel := context.WithTimeout(ctx, d)
	t.Cleanup(cancel)
	return limited
}

// inBackground returns a function that waits for the error of call.
func inBackground(t *testing.T, call func() error) func() error {
	outcome := make(chan error, 1)
	go func() { outcome <- call() }()
	return func() error {
		t.Helper()
		return receive(t, outcome)
	}
}

func receive[T any](t *testing.T, values <-chan T) T {
	t.Helper()
	select {
	case value := <-values:
		return value
	case <-time.After(patience):
		t.Fatal("waited in vain for a goroutine")
		panic("unreachable")
	}
}

func openAt(t *testing.T, url string, options ...Option) *Store {
	s := must(Open(ctx, url, options...))
	t.Cleanup(func() {
		s.Close()
		if s.agent == nil {
			return
		}
		_ = s.agent.process.Kill() // go test would wait while the agent sends releases to a server that is gone
		receive(t, s.agent.exited) // it might still write to a folder that the test is about to remove
	})
	return s
}

// open makes the test parallel, and gives it a store of its own.
func open(t *testing.T) (*Store, func(got, want error)) {
	t.Parallel()
	return openAt(t, "memory:"), func(got, want error) {
		t.Helper()
		expect(t, got, want)
	}
}

func skipOnWindows(t *testing.T, reason string) {
	t.Helper()
	if runtime.GOOS == "windows" {
		t.Skip(reason)
	}
}

// newFile returns the URL of a new SQLite store.
func newFile(t *testing.T) string {
	skipOnWindows(t, "Windows has no SQLite store")
	return "sqlite://" + filepath.Join(t.TempDir(), "locks.db")
}

// newSharedStore returns the URL of a store that several agents can share.
func newSharedStore(t *testing.T) string {
	if outside := os.Getenv("HOLDFAST_TEST_REDIS"); outside != "" {
		return outside + "?prefix=" + t.Name() + ":" // startRedis needs nearly all of the server's 16 databases
	}
	return newFile(t)
}

// claimsOn returns how many hold the name, and how many wait for it.
func claimsOn(s *Store, name string) [2]int {
	holders, waiters, err := s.Holders(ctx, name)
	if err != nil {
		panic(err)
	}
	return [2]int{len(holders), waiters}
}

// lose ends a grant as an operator does with "holdfast break".
func lose(g *Grant) {
	if r := <-g.agent.ask(request{Op: "break", Names: g.names}); r.err != nil {
		panic(r.err)
	}
}

func returning(result string) func(context.Context, *Grant) ([]byte, error) {
	return func(context.Context, *Grant) ([]byte, error) { return []byte(result), nil }
}
