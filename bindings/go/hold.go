// SPDX-License-Identifier: MIT

package holdfast

import (
	"log/slog"
	"time"
)

// A hold is what the metrics and the log know about a grant, under agent.mu. They see only grants that reach a caller.
type hold struct {
	since    time.Time // zero until the caller gets the grant
	isHeld   bool      // the grant counts in grantsHeld
	isLeader bool      // Lead logs its loss
	hasLimit bool      // it has a fixed lease or a MaxHold
}

func (g *Grant) beginHold(since time.Time, req *request) {
	g.agent.mu.Lock()
	defer g.agent.mu.Unlock()
	g.hold = hold{since: since, isHeld: true, isLeader: req.isLeader, hasLimit: req.Lease > 0 || req.MaxHold > 0}
	g.agent.meter.count(grantsHeld)
	if g.ctx.Err() != nil { // it was lost on its way to the caller
		g.endHold(ErrLost)
	}
}

// endHold runs under agent.mu. The grants that a program gives up by closing its store do not count as lost.
func (g *Grant) endHold(cause error) {
	if !g.hold.isHeld {
		return
	}
	g.hold.isHeld = false
	g.agent.meter.add(grantsHeld, -1)
	if cause == ErrLost && g.agent.err != ErrClosed {
		g.reportLoss(g.hold.isLeader)
	}
}

// countRelease runs under agent.mu.
func (g *Grant) countRelease() {
	if !g.hold.since.IsZero() {
		g.agent.meter.count(grantsReleased)
		g.agent.meter.observe(holdHistogram, time.Since(g.hold.since))
	}
}

// reportLoss runs under agent.mu. A program may reach its Lease or MaxHold on purpose, so that gets no warning.
func (g *Grant) reportLoss(isLoggedByLead bool) {
	if g.hold.since.IsZero() {
		return
	}
	g.agent.meter.count(grantsLost)
	hasRunOut := g.hold.hasLimit && g.isNearLimit()
	if !isLoggedByLead && !hasRunOut {
		lossLog.inBackground(g.ctx, slog.LevelWarn, "holdfast: a lock was lost before its release",
			namesAttr(g.names), "held", time.Since(g.hold.since).Round(time.Millisecond))
	}
}
