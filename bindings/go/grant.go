// SPDX-License-Identifier: MIT

package holdfast

import (
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"
)

// A Grant is a lock that is held. Unless it has a fixed [Lease], the agent renews it until [Grant.Unlock], which must
// be called even after a loss. Any goroutine may use and unlock it.
type Grant struct {
	agent   *agent
	id      int64
	names   []string
	fence   int64
	stamps  []string
	period  string
	ctx     context.Context
	cancel  context.CancelCauseFunc
	settle  func() // tells the store that the agent has answered the release
	guarded atomic.Bool
	watched atomic.Bool // the work has looked for a loss, and so may stop at its early signal
	stale   atomic.Bool // a guard has seen a later holder, which the agent may not know yet

	// Under agent.mu.
	deadline
	pauses   *pauseDetector // only for an unattended grant
	hold     hold
	granted  bool
	released bool
}

// Unlock releases the lock, and waits for the store's answer. Further calls do nothing.
//
// Its only error is [ErrLost], which means that the work may have overlapped with another holder's. After [Grant.Guard]
// has succeeded, Unlock reports no loss, because the guard has protected the transaction. If the store cannot be
// reached, Unlock returns nil. The agent then goes on trying in the background, and at worst the name is free when the
// lease ends.
func (g *Grant) Unlock() error {
	if err := <-g.release(request{}); errors.Is(err, ErrLost) && !g.guarded.Load() {
		return err
	}
	return nil
}

// Context returns a context that is cancelled by [Grant.Unlock], or at a loss with the cause [ErrLost]. If the lease is
// running out, the context is cancelled shortly before its end, by default 3 s before, so that the work can stop in
// time. The context has the values of the context that was passed to the call that took the lock, but does not end with
// that context.
//
// The early signal is a loss too. But if the program has never called Done or Err of this context or of the work's,
// and has not seen a [Grant.Left] of 0, the grant can be unlocked until the lease ends.
func (g *Grant) Context() context.Context { return watchedContext{g.ctx, g} }

// Left returns how long the lock is sure to be held, or 0 after a loss or [Grant.Unlock]. The time is at most that of
// [Watchdog], by default 30 s, even for a longer [Lease], unless the grant is [Unattended]. Left reads the clock, and
// sends no request. So after a pause of the program, it can report a loss before a timer has cancelled the grant's
// context.
func (g *Grant) Left() time.Duration {
	g.agent.mu.Lock()
	defer g.agent.mu.Unlock()
	return g.leftAbove(g.margin)
}

// Extend makes the lease last at least d from now. It never shortens a lease, and never passes [MaxHold]. Only a grant
// with a fixed [Lease] needs it, since the others are renewed anyway.
//
// It returns [ErrLost] after a loss, and [ErrNotOwner] after [Grant.Unlock]. After any other error, such as
// [ErrUnreachable] or the end of ctx, the old deadline still holds.
func (g *Grant) Extend(ctx context.Context, d time.Duration) error {
	if d <= 0 {
		return fail("HF_EINVALID", "Extend needs a time above 0, but got %v", d)
	}
	return g.prolong(ctx, request{Op: "extend", Lease: millis(d)})
}

// Fence returns the number that rises with each exclusive grant of the first name, or 0 if there is none. A resource
// that remembers the highest fence can refuse an earlier holder.
func (g *Grant) Fence() int64 { return g.fence }

// Stamps returns the stamp of each name. A stamp is the text that a holder shows to a guard; you need it for guards in
// Redis, SQLite and files. The grants of readers and semaphores have no stamps.
func (g *Grant) Stamps() []string { return slices.Clone(g.stamps) }

// Period returns the label of the period, such as "2026-03-29", for work with [Every]. For other grants it returns "".
func (g *Grant) Period() string { return g.period }

// String returns the grant's names and its fence, for a log.
func (g *Grant) String() string { return fmt.Sprintf("grant of %q with fence %d", g.names, g.fence) }

// check runs under agent.mu. Only work that looks for a loss needs the margin in which to stop.
func (g *Grant) check() time.Duration {
	if g.watched.Load() {
		return g.leftAbove(g.margin)
	}
	return g.leftAbove(0)
}

// leftAbove runs under agent.mu. It returns the time that is left, and ends a grant that has no more than least. The
// agent may have kept an unattended grant during a pause, so a ping gets the chance to confirm that one.
func (g *Grant) leftAbove(least time.Duration) time.Duration {
	mayBeConfirmed := g.pauses != nil && g.pauses.hasJustResumed(g.margin) && g.agent.err == nil
	if left := g.left(); left > least && g.ctx.Err() == nil {
		return left
	}
	if !mayBeConfirmed {
		g.end(ErrLost)
	}
	return 0
}

// untilTick checks the grant, and returns when to check it again. That leaves time for a last ping before a loss.
func (g *Grant) untilTick() time.Duration {
	untilLoss := g.check() - g.margin
	return min(g.margin, max(untilLoss/2, g.margin/8))
}

func (g *Grant) end(cause error) {
	delete(g.agent.grants, g.id)
	g.endHold(cause)
	g.cancel(cause)
}

// checkHeld runs under agent.mu. It returns why the grant cannot be used any more, or nil.
func (g *Grant) checkHeld() error {
	if g.released {
		return ErrNotOwner
	}
	g.check()
	return context.Cause(g.ctx)
}

// prolong sends a request whose reply has a new deadline, and waits for that reply.
func (g *Grant) prolong(ctx context.Context, req request) error {
	if ctx.Err() != nil {
		return ctx.Err()
	}
	select {
	case err := <-g.askForDeadline(req):
		return err
	case <-ctx.Done():
		return errNoAnswer(ctx, fmt.Sprintf("prolong the lease of %q", g.names))
	}
}

func (g *Grant) askForDeadline(req request) <-chan error {
	outcome := make(chan error, 1)
	g.agent.mu.Lock()
	defer g.agent.mu.Unlock()
	if err := g.checkHeld(); err != nil {
		outcome <- err
		return outcome
	}
	asked := now()
	req.Of = g.id
	g.agent.send(req, func(r reply) {
		if errors.Is(r.err, ErrLost) {
			g.end(ErrLost)
		} else if r.err == nil {
			g.deadline = newDeadline(asked, r)
			g.leftAbove(g.margin)
			r.err = g.checkHeld()
		}
		outcome <- r.err
	})
	return outcome
}

// complete marks the work as done, and releases. If the store fails to take the mark, the agent goes on trying for
// the time of patience before it answers.
func (g *Grant) complete(stored []byte, patience time.Duration) error {
	req := request{Result: new(hex.EncodeToString(fitIntoStore(stored)))}
	if patience > 0 {
		req.Wait = new(millis(patience))
	}
	return <-g.release(req)
}

// release ends a grant, or withdraws a wait. The work of a lost grant may have been cut short, so it is never marked
// as done. Nor does its caller wait for the reply, since the store is probably out of reach.
func (g *Grant) release(req request) <-chan error {
	outcome := make(chan error, 1)
	g.agent.mu.Lock()
	defer g.agent.mu.Unlock()
	err := g.checkHeld()
	if g.released {
		outcome <- err
		return outcome
	}
	g.released = true
	g.end(context.Canceled)
	g.countRelease()
	if g.granted {
		g.agent.held--
	}
	if err != nil {
		g.agent.send(request{Op: "release", Of: g.id}, func(reply) { g.settle() })
		outcome <- err
		return outcome
	}
	req.Op, req.Of = "release", g.id
	g.agent.send(req, func(r reply) {
		if errors.Is(r.err, ErrLost) {
			g.reportLoss(g.hold.isLeader && g.stale.Load())
		}
		g.settle()
		outcome <- r.err
	})
	return outcome
}
