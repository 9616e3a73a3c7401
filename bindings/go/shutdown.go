// SPDX-License-Identifier: MIT

package holdfast

import (
	"context"
	"errors"
	"fmt"
	"os/exec"
	"slices"
	"time"
)

const closePatience = 2 * time.Second

// Shutdown ends the store gracefully. Call it before the program exits. That matters most for the first process of a
// container, whose agent dies with it, so that its waits and locks would stay in the store for a whole lease.
//
// From the moment of the call, all waits end with [ErrClosed], new calls get that error, and each [Store.Lead] tells
// its work to stop. Other work goes on under its locks. Shutdown waits until every grant is unlocked, every mark of
// [Store.Once] is written, and the agent has exited. It then returns nil, and nothing of this program is left in the
// store's queues. If the agent could not deliver a release or a mark, the error is [ErrUnreachable].
//
// Give ctx a deadline, and do not pass the context that the signal has already cancelled. If ctx ends first, Shutdown
// returns an error that wraps the context's, and names the locks that are still held. It does not release those, since
// their work may still be running. They are lost: their contexts are cancelled, their work is not marked as done, and
// their names become free within one lease.
//
// Shutdown may be called more than once, and together with [Store.Close]. Work that holds a lock must not wait for
// Shutdown to return, because Shutdown waits for that work.
func (s *Store) Shutdown(ctx context.Context) error {
	a := s.refuseCalls()
	if a == nil {
		return nil
	}
	if s.greeting.Load() == nil { // a store that has never connected can leave nothing behind
		a.close()
		closesInTime(ctx, a.exited)
		return nil
	}
	isSettled := closesInTime(ctx, s.settled())
	abandoned := a.close()
	if len(abandoned) > 0 {
		return fmt.Errorf("holdfast: the shutdown has given up the locks %q, which were still held: %w",
			abandoned, ctx.Err())
	}
	if !isSettled {
		return fmt.Errorf("holdfast: the store has not confirmed a release or a mark, or a lost grant was not "+
			"unlocked: %w", ctx.Err())
	}
	if !closesInTime(ctx, a.exited) {
		return fmt.Errorf("holdfast: the agent has yet to deliver a release or a mark to the store, or is waiting "+
			"out a MinHold: %w", ctx.Err())
	}
	return a.explainExit()
}

// Close ends the store without waiting for any work. All waits end with [ErrClosed]. Grants that are still held are
// lost, and their names become free within one lease. If no grant is held, Close gives the agent up to 2 s to take the
// waits out of the store and to exit. It always returns nil; [Store.Shutdown] waits for work, and reports the outcome.
func (s *Store) Close() error {
	a := s.refuseCalls()
	if a != nil && !a.canExitSoon() {
		a.close()
		return nil
	}
	s.shutDownBriefly(context.Background())
	return nil
}

// shutDownBriefly ends a store that holds nothing, and waits at most closePatience for its agent to exit.
func (s *Store) shutDownBriefly(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, closePatience)
	defer cancel()
	_ = s.Shutdown(ctx)
}

// refuseCalls ends all waits, and returns the store's last agent, or nil if none has started.
func (s *Store) refuseCalls() *agent {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.beginClosing(ErrClosed)
	return s.agent
}

// settled returns a channel that is closed once no claim is open.
func (s *Store) settled() <-chan struct{} {
	done := make(chan struct{})
	go func() {
		s.claims.Wait()
		close(done)
	}()
	return done
}

// closesInTime reports whether done was closed before ctx ended.
func closesInTime(ctx context.Context, done <-chan struct{}) bool {
	select {
	case <-done:
		return true
	case <-ctx.Done():
		return false
	}
}

func (a *agent) canExitSoon() bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.err == nil && a.held == 0
}

// close ends the connection, and returns the names that were still held. The agent keeps those until their deadlines.
func (a *agent) close() (abandoned []string) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.reportClose()
	a.end(ErrClosed)
	for _, g := range a.grants {
		abandoned = append(abandoned, g.names...)
		g.end(ErrLost)
	}
	slices.Sort(abandoned)
	return abandoned
}

// explainExit returns nil if the agent has exited after it had delivered everything.
func (a *agent) explainExit() error {
	const consequence = "a name may stay taken until its lease ends, and work without its mark may run again"
	if a.exitErr == nil {
		return nil
	}
	if exit, ok := errors.AsType[*exec.ExitError](a.exitErr); ok && !wasKilled(exit) {
		return fail("HF_EUNREACHABLE", "the agent could not deliver all to the store (%w); %s", exit, consequence)
	}
	return fail("HF_EAGENT", "the agent %s has died (%w); %s", a.path, a.exitErr, consequence)
}
