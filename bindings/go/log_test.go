// SPDX-License-Identifier: MIT

package holdfast

import (
	"context"
	"log"
	"os"
	"slices"
	"strings"
	"testing"
	"time"
)

// A capturedLog gets the lines of slog's default handler. A test that has one cannot be parallel.
type capturedLog chan string

func (c capturedLog) Write(line []byte) (int, error) {
	c <- string(line)
	return len(line), nil
}

func captureLog(t *testing.T) capturedLog {
	for _, kind := range []*limitedLog{&lossLog, &agentDeathLog, &agentReturnLog} {
		kind.mu.Lock()
		clear(kind.written[:])
		kind.mu.Unlock()
	}
	lines := make(capturedLog, 100)
	log.SetOutput(lines)
	t.Cleanup(func() { log.SetOutput(os.Stderr) })
	return lines
}

func (c capturedLog) expectNext(t *testing.T, parts ...string) {
	t.Helper()
	line := receive(t, c)
	for _, part := range parts {
		if !strings.Contains(line, part) {
			t.Fatalf("got %q, want %q in it", line, part)
		}
	}
}

func TestOnlyAnUnexpectedLossIsLogged(t *testing.T) {
	lines, s, closed := captureLog(t), openAt(t, "memory:"), openAt(t, "memory:")
	must(closed.Lock(ctx, "abandoned"))
	closed.Close()
	expectFigures(t, closed.Metrics(), figures{"lost_total": 0, "held": 0})
	receive(t, must(s.Lock(ctx, "runs out", Lease(300*time.Millisecond))).Context().Done())
	receive(t, must(s.Lock(ctx, "reaches its limit", MaxHold(300*time.Millisecond))).Context().Done())

	grant := must(s.Lock(ctx, "a\n\x1b[0m"))
	lose(grant)
	expect(t, grant.Unlock(), ErrLost)
	lines.expectNext(t, "WARN holdfast: a lock was lost", `name="a\n\x1b[0m"`)
	lose(must(s.Lock(ctx, "fixed", Lease(time.Hour))))
	lines.expectNext(t, "a lock was lost", "name=fixed")
	lose(must(s.Lock(ctx, "limited", MaxHold(time.Hour))))
	lines.expectNext(t, "a lock was lost", "name=limited")
	expectFigures(t, s.Metrics(), figures{"lost_total": 5, "held": 0, "released_total": 1})
}

func TestALeadersLossIsLoggedOnce(t *testing.T) {
	lines, s := captureLog(t), openAt(t, "memory:")
	running, stop := context.WithCancel(ctx)
	defer stop()
	c := startCandidate(running, t, s)
	lose(receive(t, c.terms))
	lines.expectNext(t, "the leader has lost its lock", "name=leader")
	stop()
	expect(t, c.wait(), nil)
	lose(must(s.Lock(ctx, "next")))
	lines.expectNext(t, "name=next")
}

func TestTheDeathAndReturnOfTheAgentAreLogged(t *testing.T) {
	lines, s := captureLog(t), openAt(t, "memory:")
	expect(t, openAt(t, "memory:").Shutdown(within(t, patience)), nil)
	killAgent(t, s)
	lines.expectNext(t, "WARN holdfast: the agent has died", s.agent.exitErr.Error())
	must(s.Lock(ctx, "a"))
	lines.expectNext(t, "INFO holdfast: the agent is back")
}

func TestAFloodOfLinesIsLeftOut(t *testing.T) {
	var limited limitedLog
	began := time.Now()
	for second := range time.Duration(60) {
		if _, ok := limited.admit(began.Add(second*time.Second), nil); ok != (second < 10) {
			t.Fatalf("the line of second %d is admitted: %v", second, ok)
		}
	}
	if args, _ := limited.admit(began.Add(time.Minute), nil); !slices.Equal(args, []any{"lines_left_out", 50}) {
		t.Errorf("got %v", args)
	}
}
