// SPDX-License-Identifier: MIT

package holdfast

import (
	"context"
	"errors"
	"slices"
	"sync/atomic"
	"time"
	"unicode/utf8"
)

// A Grant is a lock that is held. It is renewed until [Grant.Unlock], which must be called even after a loss.
type Grant struct {
	agent  *agent
	id     int64
	fence  int64
	stamps []string
	period string
	margin time.Duration
	ctx    context.Context
	cancel context.CancelCauseFunc

	guarded atomic.Bool

	// Under agent.mu. The deadline is asked plus valid (rule 1).
	asked    instant
	valid    time.Duration
	released bool
}

// An instant is on two clocks, because the monotonic one stops while the machine is suspended (rule 10).
type instant struct{ monotonic, wall time.Time }

func now() instant {
	t := time.Now()
	return instant{t, t.Round(0)}
}

func (i instant) elapsed() time.Duration { return max(time.Since(i.monotonic), time.Since(i.wall)) }

func (a *agent) acquire(ctx context.Context, req request) reply {
	if slices.ContainsFunc(req.Names, func(name string) bool { return !utf8.ValidString(name) }) {
		return reply{err: fail("HF_EINVALID", "the names %q must be UTF-8", req.Names)}
	}
	g, replies := &Grant{agent: a, asked: now()}, make(chan reply, 1)
	g.ctx, g.cancel = context.WithCancelCause(context.WithoutCancel(ctx))
	a.mu.Lock()
	g.id = a.send(req, func(r reply) { g.arrive(r, replies) })
	a.mu.Unlock()
	select {
	case r := <-replies:
		if r.grant == nil || g.Left() > 0 {
			return r
		}
		g.release(nil)
		return reply{err: ErrLost}
	case <-ctx.Done():
		g.release(nil)
		return reply{err: ctx.Err()}
	}
}

// arrive asks for a new promise if the first one is half over (rule 1).
func (g *Grant) arrive(r reply, replies chan<- reply) {
	g.fence, g.stamps, g.period, g.valid, g.margin = r.Fence, r.Stamps, r.Period, duration(r.Valid), duration(r.Margin)
	if r.err != nil || g.valid-g.asked.elapsed() > 5*g.margin {
		replies <- g.begin(r)
		return
	}
	g.asked, g.valid = now(), 0
	g.agent.send(request{Op: "ping"}, func(pong reply) {
		if i := slices.IndexFunc(pong.Grants, func(pair [2]int64) bool { return pair[0] == g.id }); i >= 0 {
			g.valid = duration(float64(pong.Grants[i][1]))
		}
		replies <- g.begin(r)
	})
}

func (g *Grant) begin(r reply) reply {
	if r.err == nil && !g.released {
		r.grant, g.agent.grants[g.id] = g, g
		g.agent.tickWithin(g.untilTick())
	}
	return r
}

// untilTick leaves time for a last ping before the loss.
func (g *Grant) untilTick() time.Duration {
	return min(g.margin, max((g.check()-g.margin)/2, g.margin/8))
}

// check runs under agent.mu. It returns the time that is left, and ends a grant that has only its margin.
func (g *Grant) check() time.Duration {
	if left := g.valid - g.asked.elapsed(); left > g.margin && g.ctx.Err() == nil {
		return left
	}
	g.end(ErrLost)
	return 0
}

func (g *Grant) end(cause error) {
	delete(g.agent.grants, g.id)
	g.cancel(cause)
}

// release also withdraws a wait. The work of a lost grant may have been cut short, so it is never marked done.
func (g *Grant) release(result *string) <-chan error {
	outcome := make(chan error, 1)
	g.agent.mu.Lock()
	defer g.agent.mu.Unlock()
	switch {
	case g.released:
		outcome <- fail("HF_NOT_OWNER", "the grant was unlocked before")
	case g.check() == 0:
		g.agent.send(request{Op: "release", Of: g.id}, func(reply) {})
		outcome <- ErrLost
	default:
		g.end(context.Canceled)
		g.agent.send(request{Op: "release", Of: g.id, Result: result}, func(r reply) { outcome <- r.err })
	}
	g.released = true
	return outcome
}

// Unlock releases the lock. Its only error is [ErrLost]: work without a guard may have overlapped with another
// holder's. If the store cannot be reached, the lease frees the name. Further calls do nothing.
func (g *Grant) Unlock() error {
	if err := <-g.release(nil); errors.Is(err, ErrLost) && !g.guarded.Load() {
		return err
	}
	return nil
}

// Context is cancelled by Unlock, or at a loss with the cause [ErrLost]. It has the values of the wait's context.
func (g *Grant) Context() context.Context { return g.ctx }

// Left returns the time until the grant's deadline, or 0 after a loss. After a pause it is right before the context is.
func (g *Grant) Left() time.Duration {
	g.agent.mu.Lock()
	defer g.agent.mu.Unlock()
	return g.check()
}

// Fence returns the number that rises with each exclusive grant of the first name, or 0 if there is none.
func (g *Grant) Fence() int64 { return g.fence }

// Stamps returns the stamp of each name, for guards in Redis, SQLite and files. Readers and semaphores have none.
func (g *Grant) Stamps() []string { return slices.Clone(g.stamps) }

// Period returns the label of the period, for work with [Every].
func (g *Grant) Period() string { return g.period }
