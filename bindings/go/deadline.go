// SPDX-License-Identifier: MIT

package holdfast

import "time"

// An instant is on two clocks, because the monotonic one stops while the machine is suspended.
type instant struct{ monotonic, wall time.Time }

func now() instant {
	t := time.Now()
	return instant{t, t.Round(0)}
}

func (i instant) elapsed() time.Duration { return max(time.Since(i.monotonic), time.Since(i.wall)) }

// A deadline is the agent's promise to hold a lock. It counts from before the request that got the promise, because
// the reply may have lain in the pipe.
type deadline struct {
	asked  instant
	valid  time.Duration
	margin time.Duration // a loss is signalled this long before the deadline, because timers are late
	limit  time.Time     // by the wall clock, about when a fixed lease or MaxHold causes a loss; zero if there is none
}

func newDeadline(asked instant, r reply) deadline {
	d := deadline{asked: asked, valid: duration(r.Valid), margin: duration(r.Margin)}
	if r.Until > 0 {
		const afterDrift = 0.97 // the library and the agent each take up to 1 % off for the drift of the clocks
		d.limit = asked.wall.Add(duration(r.Until*afterDrift - 2*r.Margin))
	}
	return d
}

// isNearLimit reports whether the grant's own limit explains a loss now. It also does if the agent has not told it.
func (d deadline) isNearLimit() bool { return time.Now().After(d.limit) }

func (d deadline) left() time.Duration { return d.valid - d.asked.elapsed() }

// A pauseDetector notices that the process has stood still, from the gaps between the checks of a grant.
type pauseDetector struct{ checked, resumed time.Time }

// hasJustResumed records a check. The timer checks a grant at least once in each margin, so a gap of two margins is a
// pause. The result is true for half a margin after it, which is time for several pings.
func (p *pauseDetector) hasJustResumed(margin time.Duration) bool {
	if time.Since(p.checked) > 2*margin {
		p.resumed = time.Now()
	}
	p.checked = time.Now()
	return time.Since(p.resumed) < margin/2
}
