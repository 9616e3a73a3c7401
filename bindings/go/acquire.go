// SPDX-License-Identifier: MIT

package holdfast

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"
)

// causePatience is how long a call waits beyond its deadline to learn why it got no lock. The agent answers at once.
const causePatience = 250 * time.Millisecond

// acquire waits for a grant, and counts that wait.
func (s *Store) acquire(ctx context.Context, req request) reply {
	if err := checkStoreNames(req.Names); err != nil {
		return reply{err: err}
	}
	if req.Unattended && req.Lease == 0 {
		return reply{err: fail("HF_EINVALID", "Unattended needs a Lease")}
	}
	wait := s.meter.beginWait(req.Names)
	s.meter.count(acquiresWaiting)
	r := s.keepAsking(ctx, req, wait.began)
	s.meter.add(acquiresWaiting, -1)
	outcome := outcomeOfWait(r.err)
	s.meter.count(outcome)
	waited := wait.end(outcome)
	if r.err == nil {
		s.meter.observe(waitHistogram, waited)
		r.grant.beginHold(wait.began.Add(waited), &req)
	}
	return r
}

// keepAsking asks again if a pause has cost the wait or its grant, and once if the agent has died.
func (s *Store) keepAsking(ctx context.Context, req request, called time.Time) reply {
	restarted := false
	for {
		a, err := s.agentFor(ctx, &req)
		if err != nil {
			return reply{err: err}
		}
		if req.Op == "once" && req.Every != nil {
			req.Age = time.Since(called).Milliseconds()
		}
		began := time.Now()
		r := s.acquireThrough(ctx, a, req)
		mayWait := req.Wait == nil || *req.Wait > 0
		lostInPause := errors.Is(r.err, ErrLost) && mayWait
		firstCrash := errors.Is(r.err, ErrAgent) && !restarted
		if !lostInPause && !firstCrash {
			return r
		}
		restarted = restarted || firstCrash
		req.spend(time.Since(began))
	}
}

// acquireThrough makes one request for a grant. An unattended grant needs a second one, which tells the agent that the
// grant has arrived and is to be kept.
func (s *Store) acquireThrough(ctx context.Context, a *agent, req request) reply {
	if !req.Unattended {
		return s.waitForGrant(ctx, a, req)
	}
	req.Unattended = false
	r := s.waitForGrant(ctx, a, req)
	if r.err != nil {
		return r
	}
	if err := r.grant.prolong(ctx, request{Op: "keep"}); err != nil {
		r.grant.release(request{})
		return reply{err: err}
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	r.grant.pauses = &pauseDetector{checked: time.Now()}
	return r
}

// waitForGrant sends the request and waits. Unless the agent refuses, the claim is open until its release is answered.
func (s *Store) waitForGrant(ctx context.Context, a *agent, req request) reply {
	if err := s.openClaim(); err != nil {
		return reply{err: err}
	}
	g := &Grant{agent: a, names: slices.Clone(req.Names), settle: s.claims.Done}
	g.ctx, g.cancel = context.WithCancelCause(context.WithoutCancel(ctx))
	select {
	case r := <-g.request(req):
		if r.err != nil {
			g.settle()
		} else if g.Left() == 0 {
			g.release(request{})
			return reply{err: ErrLost}
		}
		return r
	case <-ctx.Done():
		return reply{err: g.giveUp(ctx)}
	case <-s.closing.Done():
		g.release(request{})
		return reply{err: ErrClosed}
	}
}

func (g *Grant) request(req request) <-chan reply {
	replies := make(chan reply, 1)
	asked := now()
	g.agent.mu.Lock()
	defer g.agent.mu.Unlock()
	g.id = g.agent.send(req, func(r reply) {
		g.fence, g.stamps, g.period = r.Fence, r.Stamps, r.Period
		g.deadline = newDeadline(asked, r)
		g.arrive(r, replies)
	})
	return replies
}

// arrive handles the reply to an acquire. If the reply was delayed, little of the grant's time may be left. In that
// case it asks the agent for a new deadline before it passes the grant on.
func (g *Grant) arrive(r reply, replies chan<- reply) {
	if r.err != nil || g.left() > 5*g.margin {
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

// begin lets the heartbeat watch the grant, unless the agent has refused it or the caller has withdrawn the wait.
func (g *Grant) begin(r reply) reply {
	if r.err != nil || g.released {
		return r
	}
	r.grant, g.granted = g, true
	g.agent.held++
	g.agent.grants[g.id] = g
	g.agent.tickWithin(g.untilTick())
	return r
}

// giveUp withdraws a wait whose context has ended, and returns the call's error. If the store has failed until the
// deadline, the error also has that failure. For a busy lock it is the context's own, which callers compare with ==.
func (g *Grant) giveUp(ctx context.Context) error {
	if ctx.Err() == context.Canceled {
		g.release(request{})
		return ctx.Err()
	}
	causes := g.agent.ask(request{Op: "cause", Of: g.id})
	g.release(request{})
	select {
	case cause := <-causes:
		if cause.err != nil && !errors.Is(cause.err, ErrBusy) {
			return fmt.Errorf("%w: %w", cause.err, ctx.Err())
		}
	case <-time.After(causePatience):
	}
	return ctx.Err()
}
