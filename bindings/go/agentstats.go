// SPDX-License-Identifier: MIT

package holdfast

import (
	"context"
	"log/slog"
	"sync"
	"time"
)

// statsPatience is how long a scrape waits for all agents together.
const statsPatience = time.Second

// openMeters has as its keys the *meter of each store that has connected and is not closed.
var openMeters sync.Map

// agentStats is the reply to "stats". Its counters begin at 0 in each agent.
type agentStats struct {
	Unanswered    int64 `json:"unanswered"`
	Unconfirmed   int64 `json:"unconfirmed"`
	Undelivered   int64 `json:"undelivered"`
	Linger        int64 `json:"linger"` // in milliseconds
	Renewed       int64 `json:"renewed"`
	Attempts      int64 `json:"attempts"`
	Releases      int64 `json:"releases"`
	Renewals      int64 `json:"renewals"`
	Errors        int64 `json:"errors"`
	Notifications int64 `json:"notifications"`
	Unrecorded    int64 `json:"unrecorded"`
}

// reportGreeting runs under mu. An agent replaces a dead one only when it has opened the store.
func (a *agent) reportGreeting() {
	if isOutage(a.greeting.err) {
		a.meter.count(requestErrors)
	}
	if a.greeting.err != nil {
		return
	}
	openMeters.Store(a.meter, true)
	if dead := a.meter.agent.Swap(a); dead != nil {
		a.meter.count(agentRestarts)
		agentReturnLog.inBackground(context.Background(), slog.LevelInfo, "holdfast: the agent is back",
			"pid", a.process.Pid, "store", a.greeting.URL)
	}
}

// reportExit logs a death. If the agent has never opened the store, its callers have got the error instead.
func (a *agent) reportExit(how string) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.greeting.err != nil || a.err == ErrClosed {
		return
	}
	if a.hasHung {
		how = "killed because it did not answer"
	}
	agentDeathLog.inBackground(context.Background(), slog.LevelWarn, "holdfast: the agent has died; its names stay "+
		"taken until their leases end, and the next call starts a new agent",
		"how", how, "pid", a.process.Pid, "store", a.greeting.URL)
}

// reportClose runs under mu, before the connection ends. The reader takes the last stats while the agent exits.
func (a *agent) reportClose() {
	a.send(request{Op: "stats"}, func(reply) {})
	a.meter.agent.Store(nil)
	openMeters.Delete(a.meter)
}

// takeStats runs under mu. It adds only the increase, so the meter's counters go on from one agent to the next.
func (a *agent) takeStats(stats agentStats) {
	a.meter.add(leasesRenewed, stats.Renewed-a.stats.Renewed)
	a.meter.add(attemptRequests, stats.Attempts-a.stats.Attempts)
	a.meter.add(releaseRequests, stats.Releases-a.stats.Releases)
	a.meter.add(renewalRequests, stats.Renewals-a.stats.Renewals)
	a.meter.add(requestErrors, stats.Errors-a.stats.Errors)
	a.meter.add(notifications, stats.Notifications-a.stats.Notifications)
	a.meter.add(unrecordedRuns, stats.Unrecorded-a.stats.Unrecorded)
	a.stats = stats
}

// askForStats returns a channel that is closed at the answer. Scrapes share a request that is still open, so that none
// pile up behind a stopped agent.
func (a *agent) askForStats() <-chan struct{} {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.openScrape != nil {
		return a.openScrape
	}
	answered := make(chan struct{})
	a.openScrape = answered
	a.send(request{Op: "stats"}, func(reply) {
		a.openScrape = nil
		close(answered)
	})
	return answered
}

// agentGauges are the gauges of some agents together.
type agentGauges struct{ down, unanswered, unconfirmed, undelivered, linger int64 }

// scrapeAgents brings the counters of these meters' agents up to date, and returns their gauges.
func scrapeAgents(meters ...*meter) (gauges agentGauges) {
	ctx, cancel := context.WithTimeout(context.Background(), statsPatience)
	defer cancel()
	scrapes := map[*agent]<-chan struct{}{}
	for _, m := range meters {
		if a := m.agent.Load(); a != nil {
			scrapes[a] = a.askForStats()
		}
	}
	for a, scrape := range scrapes {
		closesInTime(ctx, scrape)
		gauges.include(a, scrape)
	}
	return gauges
}

func (g *agentGauges) include(a *agent, scrape <-chan struct{}) {
	a.mu.Lock()
	defer a.mu.Unlock()
	hasDied, isSilent := a.err != nil && a.err != ErrClosed, a.openScrape == scrape
	if hasDied || isSilent {
		g.down++
	}
	if a.err == nil {
		g.unanswered += a.stats.Unanswered
		g.unconfirmed += a.stats.Unconfirmed
		g.undelivered += a.stats.Undelivered
		g.linger = max(g.linger, a.stats.Linger)
	}
}
