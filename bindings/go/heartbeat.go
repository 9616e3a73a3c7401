// SPDX-License-Identifier: MIT

package holdfast

import "time"

// leastPatience is how long an agent may leave a ping unanswered if the default lease is shorter.
const leastPatience = 10 * time.Second

// A heartbeat is the state of an agent's timer, under agent.mu. The timer runs only while there are grants or calls.
type heartbeat struct {
	timer   *time.Timer
	due     time.Time     // of the next tick; zero if there is none
	pings   int           // that have no reply yet
	hasHung bool          // and was killed for it
	silence time.Duration // the sum of the ticks without a ping's reply, so a pause of this process counts as one
}

func (h *heartbeat) tickWithin(d time.Duration) {
	if due := time.Now().Add(d); h.due.IsZero() || due.Before(h.due) {
		h.due = due
		h.timer.Reset(d)
	}
}

// tick ends the grants whose time is over, pings, and kills an agent that hangs.
func (a *agent) tick() {
	a.stdout.readReady()
	a.mu.Lock()
	defer a.mu.Unlock()
	a.due = time.Time{}
	next := a.watchdog / 10
	for _, g := range a.grants {
		next = min(next, g.untilTick())
	}
	if len(a.grants)+len(a.calls) == 0 {
		return
	}
	a.tickWithin(next)
	if a.pings > 0 {
		a.silence += next
	}
	if a.silence <= max(a.watchdog, leastPatience) {
		a.ping() // the last one may have its reply in the pipe
		return
	}
	a.hasHung = true
	_ = a.process.Kill()
	a.end(fail("HF_EAGENT", "the agent %s does not answer", a.path))
}

// ping shows the agent that this program is running, and gets a new deadline for each grant. Without pings, the agent
// ends the program's waits and releases its locks.
func (a *agent) ping() {
	asked := now()
	a.pings++
	a.send(request{Op: "ping"}, func(r reply) {
		a.pings, a.silence = a.pings-1, 0
		for _, pair := range r.Grants {
			if g := a.grants[pair[0]]; g != nil {
				g.asked, g.valid = asked, duration(float64(pair[1]))
			}
		}
	})
}
