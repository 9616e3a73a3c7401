// SPDX-License-Identifier: MIT

//go:build !windows

package holdfast

import (
	"syscall"
	"testing"
)

func TestScrapesDoNotPileUpBehindAStoppedAgent(t *testing.T) {
	t.Parallel()
	s := openAt(t, "memory:", Watchdog(10*patience))
	must(s.Lock(ctx, "a"))
	awaitFigure(t, s, "requests_total attempt", 1)
	expect(t, s.agent.process.Signal(syscall.SIGSTOP), nil)
	awaitFigure(t, s, "agents_down", 1)
	for range 2 {
		expectFigures(t, s.Metrics(), figures{"agents_down": 1, "held": 1, "requests_total attempt": 1})
	}
	s.agent.mu.Lock()
	unanswered := len(s.agent.calls)
	s.agent.mu.Unlock()
	if unanswered > 2 { // one is a ping
		t.Errorf("%d requests are unanswered", unanswered)
	}
	expect(t, s.agent.process.Signal(syscall.SIGCONT), nil)
	awaitFigure(t, s, "agents_down", 0)
}
