// SPDX-License-Identifier: MIT

package holdfast

import (
	"context"
	"fmt"
	"regexp"
	"strings"
	"testing"
	"time"
)

// figures maps a metric's short name, and its label's value after a space, to a number.
type figures map[string]float64

func valueIn(s Snapshot, key string) float64 {
	name, label, _ := strings.Cut(key, " ")
	value, ok := s.Value(metricPrefix+name, label)
	if !ok {
		panic(fmt.Sprintf("%s is not in:\n%v", key, s))
	}
	return value
}

func expectFigures(t *testing.T, s Snapshot, want figures) {
	t.Helper()
	for key, number := range want {
		if got := valueIn(s, key); got != number {
			t.Errorf("%s is %v, want %v", key, got, number)
		}
	}
}

func awaitFigure(t *testing.T, s *Store, key string, want float64) {
	t.Helper()
	until(t, fmt.Sprint(key, " = ", want), func() bool { return valueIn(s.Metrics(), key) == want })
}

func killAgent(t *testing.T, s *Store) {
	expect(t, s.agent.process.Kill(), nil)
	receive(t, s.agent.exited)
}

func TestMetricsCountEachOutcomeOfAnAcquire(t *testing.T) {
	s, expect := open(t)
	grant := must(s.LockAll(ctx, []string{"a", "b"}))
	expect(errOf(s.Lock(ctx, "a", Wait(0))), ErrBusy)
	expect(errOf(s.Lock(within(t, 50*time.Millisecond), "a")), context.DeadlineExceeded)
	expect(errOf(s.ReadLock(ctx, "a")), ErrConflict)
	waiting, cancel := context.WithCancel(ctx)
	waiter := inBackground(t, func() error { return errOf(s.Lock(waiting, "a")) })
	awaitFigure(t, s, "waiting", 1)
	expectFigures(t, s.Metrics(), figures{"held": 1})
	cancel()
	expect(waiter(), context.Canceled)
	expect(grant.Unlock(), nil)
	expect(grant.Unlock(), nil)
	must(s.Once(ctx, "job", returning(""), Keep(time.Hour)))
	must(s.Once(ctx, "job", returning(""), Keep(time.Hour)))
	expectFigures(t, s.Metrics(), figures{
		"acquires_total acquired": 2, "acquires_total busy": 2, "acquires_total cancelled": 1,
		"acquires_total failed": 1, "held": 0, "waiting": 0, "released_total": 2, "lost_total": 0,
		"wait_seconds_count": 2, "hold_seconds_count": 2,
	})
	if held := valueIn(s.Metrics(), "hold_seconds_sum"); held < 0.05 || held > patience.Seconds() {
		t.Errorf("the locks were held for %v s", held)
	}
}

func TestHistogramsHaveTheBoundsOfTheLibrary(t *testing.T) {
	m := new(meter)
	for _, d := range []time.Duration{127 * time.Microsecond, 129 * time.Microsecond, 17 * time.Minute, time.Hour} {
		m.observe(waitHistogram, d)
	}
	expectFigures(t, m.snapshot(agentGauges{}), figures{
		"wait_seconds_bucket 0.000128": 1, "wait_seconds_bucket 0.000256": 2, "wait_seconds_bucket 536.870912": 2,
		"wait_seconds_bucket 1073.741824": 3, "wait_seconds_bucket +Inf": 4, "wait_seconds_sum": 4620.000256,
	})
}

func TestCountersOutliveAnAgent(t *testing.T) {
	s, expect := open(t)
	expect(must(s.Lock(ctx, "a")).Unlock(), nil)
	awaitFigure(t, s, "requests_total attempt", 1)
	killAgent(t, s)
	expectFigures(t, s.Metrics(), figures{"requests_total attempt": 1, "agents_down": 1, "agent_restarts_total": 0})
	expect(must(s.Lock(ctx, "a")).Unlock(), nil)
	awaitFigure(t, s, "requests_total attempt", 2)
	awaitFigure(t, s, "agents_down", 0)
	killAgent(t, s)
	s.Close()
	expectFigures(t, s.Metrics(), figures{"acquires_total acquired": 2, "agents_down": 0, "agent_restarts_total": 1})
}

func TestAWaitThatOutlivesItsAgentCountsOnce(t *testing.T) {
	s, expect := open(t)
	must(s.Lock(ctx, "a"))
	first := s.agent
	waiter := inBackground(t, func() error { return errOf(s.Lock(ctx, "a")) })
	until(t, "the waiter", func() bool { return claimsOn(s, "a") == [2]int{1, 1} })
	expect(first.process.Kill(), nil)
	expect(waiter(), nil)
	expectFigures(t, s.Metrics(), figures{"acquires_total acquired": 2, "acquires_total failed": 0, "waiting": 0})
}

func TestTheProcessKeepsTheCountersOfClosedStores(t *testing.T) {
	want := figures{}
	for _, key := range []string{"acquires_total acquired", "requests_total release", "hold_seconds_count"} {
		want[key] = valueIn(Metrics(), key) + 2
	}
	for range 2 {
		s := openAt(t, "memory:")
		expect(t, must(s.Lock(ctx, "a")).Unlock(), nil)
		expect(t, s.Shutdown(within(t, patience)), nil)
		if _, isKept := openMeters.Load(s.meter); isKept {
			t.Error("the closed store is kept alive")
		}
	}
	expectFigures(t, Metrics(), want)
}

func TestMetricsOfALazyStoreInAnOutage(t *testing.T) {
	t.Parallel()
	server := startRedis(t)
	server.setDown(true)
	s := openAt(t, server.url, Lazy())
	expectFigures(t, s.Metrics(), figures{"request_errors_total": 0, "renewed_total": 0, "agents_down": 0})
	if s.agent != nil {
		t.Fatal("the scrape has started an agent")
	}
	expect(t, errOf(s.Lock(ctx, "a")), ErrUnreachable)
	expectFigures(t, s.Metrics(), figures{"request_errors_total": 1, "acquires_total failed": 1, "agents_down": 0})
	waiter := inBackground(t, func() error { return errOf(s.Lock(ctx, "a", Wait(patience))) })
	awaitFigure(t, s, "waiting", 1)
	server.setDown(false)
	expect(t, waiter(), nil)
	expectFigures(t, s.Metrics(), figures{"acquires_total acquired": 1, "agent_restarts_total": 0})
}

func TestMetricsHaveEachFamilyOfTheManual(t *testing.T) {
	manual, text := string(readFromCheckout(t, "docs/reference/metrics.md")), Metrics().String()
	names := regexp.MustCompile("`(client_\\w+)`").FindAllStringSubmatch(manual, -1)
	if len(names) < len(families) {
		t.Fatalf("found only %q", names)
	}
	for _, name := range names {
		if !regexp.MustCompile(`\nholdfast_` + name[1] + `(_sum)?[ {]`).MatchString(text) {
			t.Errorf("%s is missing", name[1])
		}
	}
}

func TestMetricsAreOpenMetricsText(t *testing.T) {
	buckets := map[float64]uint64{4: 4, 0.5: 1, 2: 3, 1: 2}
	got := Snapshot{[]MetricFamily{
		{"a_total", "A.", "counter", []Sample{{Value: 1e6}, {Labels: map[string]string{"b": "c"}, Value: 2}}},
		{"d_seconds", "D.", "histogram", []Sample{{Value: 0.25, Count: 5, Buckets: buckets}}},
	}}.String()
	const want = `# HELP a A.
# TYPE a counter
a_total 1000000
a_total{b="c"} 2
# HELP d_seconds D.
# TYPE d_seconds histogram
# UNIT d_seconds seconds
d_seconds_bucket{le="0.500000"} 1
d_seconds_bucket{le="1.000000"} 2
d_seconds_bucket{le="2.000000"} 3
d_seconds_bucket{le="4.000000"} 4
d_seconds_bucket{le="+Inf"} 5
d_seconds_count 5
d_seconds_sum 0.25
# EOF
`
	if got != want {
		t.Error(got)
	}
}

func TestEachEndOfAWaitHasItsOutcome(t *testing.T) {
	for err, want := range map[error]figure{
		nil: acquiresGranted, ErrBusy: acquiresBusy, context.DeadlineExceeded: acquiresBusy,
		context.Canceled: acquiresCancelled, ErrCancelled: acquiresCancelled, ErrClosed: acquiresCancelled,
		errDone: acquiresAnsweredByMark, ErrMismatch: acquiresAnsweredByMark, ErrGaveUp: acquiresAnsweredByMark,
		fmt.Errorf("%w: %w", ErrUnreachable, context.DeadlineExceeded): acquiresFailed,
	} {
		if got := outcomeOfWait(err); got != want {
			t.Errorf("%v counts as %d, want %d", err, got, want)
		}
	}
}

func TestEachEndOfATransactionCountsOnce(t *testing.T) {
	for _, c := range []struct {
		out  outcome
		err  error
		want string
	}{
		{outcome{}, nil, "committed"}, {outcome{wasDone: true}, nil, "repeated"},
		{outcome{wasLost: true}, ErrCommitUnknown, "unknown"}, {outcome{wasDone: true}, ErrInvalid, "failed"},
		{outcome{}, ErrStale, "stale"}, {outcome{wasLost: true}, context.Canceled, "stale"},
		{outcome{}, ErrBusy, "busy"}, {outcome{wasBusy: true}, context.DeadlineExceeded, "busy"},
	} {
		m := new(meter)
		m.countAttempt(c.out, m.countRefusal(c.err))
		expectFigures(t, m.snapshot(agentGauges{}), figures{"transactions_total " + c.want: 1})
	}
	m := new(meter)
	for _, err := range []error{ErrStale, ErrBusy, ErrInvalid} {
		expect(t, meterOf(&Store{meter: m}).countRefusal(err), err)
	}
	expectFigures(t, m.snapshot(agentGauges{}), figures{
		"transactions_total stale": 1, "transactions_total busy": 1, "transactions_total failed": 0,
	})
	if meterOf(nil) != processMeter {
		t.Error("a call without a store does not count for the process")
	}
}
