// SPDX-License-Identifier: MIT

package holdfast

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"
)

func TestLabelsAgreeWithTheOtherLanguages(t *testing.T) {
	var vectors []struct{ Name, Label string }
	expect(t, json.Unmarshal(readFromCheckout(t, "tests/clients/vectors/prefixes.json"), &vectors), nil)
	if len(vectors) == 0 {
		t.Fatal("there are no vectors")
	}
	for _, vector := range vectors {
		if got := labelOf(prefixOf(vector.Name)); got != vector.Label {
			t.Errorf("%q has the label %q, want %q", vector.Name, got, vector.Label)
		}
	}
}

// The next tests are not parallel, because they empty the process's list of prefixes.

func TestWaitsCountUnderEachDistinctPrefix(t *testing.T) {
	admittedPrefixes.Store(nil)
	s := openAt(t, "memory:")
	grant := must(s.LockAll(ctx, []string{"order:1", "order:2", "user/1", "a\"\\\n:1"}))
	waiter := inBackground(t, func() error { return errOf(s.Lock(ctx, "order:1")) })
	awaitFigure(t, s, "prefix_waiting order", 1)
	expect(t, grant.Unlock(), nil)
	expect(t, waiter(), nil)
	expectFigures(t, s.Metrics(), figures{
		"prefix_waiting order": 0, "prefix_waits_total order": 2, "prefix_waits_total user": 1,
		"prefix_waits_total (other)": 0,
	})
	const odd = `holdfast_client_prefix_waits_total{prefix="a\"\\x5c\\x0a"} 1` + "\n"
	if text := s.Metrics().String(); !strings.Contains(text, odd) || !strings.HasSuffix(text, "\n# EOF\n") {
		t.Error(text)
	}
}

func TestTheSeriesOfPrefixesAreBounded(t *testing.T) {
	admittedPrefixes.Store(nil)
	m := new(meter)
	waitSlowly := func(name string, outcome figure) {
		wait := m.beginWait([]string{name})
		wait.began = wait.began.Add(-slowWait)
		wait.end(outcome)
	}
	for i := range 10000 {
		m.beginWait([]string{fmt.Sprint("quick-", i)}).end(acquiresCancelled)
	}
	waitSlowly("outage", acquiresFailed)
	waitSlowly("busy", acquiresBusy)
	for i := range 100 {
		waitSlowly(fmt.Sprint("hot-", i), acquiresGranted)
	}
	expectFigures(t, m.snapshot(agentGauges{}), figures{
		"prefix_waits_total quick-19": 1, "prefix_waits_total busy": 1, "prefix_waits_total hot-18": 1,
		"prefix_waits_total (other)": 10102 - 40, "prefix_waiting (other)": 0, "prefix_waiting busy": 0,
	})
	if count := strings.Count(Metrics().String(), "prefix_waits_total{"); count != 41 {
		t.Errorf("the process has %d series", count)
	}
}

func TestCountingAWaitAllocatesNothing(t *testing.T) {
	m, names := new(meter), []string{"order:1"}
	count := func() { m.observe(waitHistogram, m.beginWait(names).end(outcomeOfWait(nil))) }
	if allocations := testing.AllocsPerRun(1000, count); allocations > 0 {
		t.Errorf("got %v allocations", allocations)
	}
}

func TestAPrefixHasASeriesOnlyWhereItWasUsed(t *testing.T) {
	admittedPrefixes.Store(nil)
	first, second := new(meter), new(meter)
	first.beginWait([]string{"finished"}).end(acquiresBusy)
	second.beginWait([]string{"waiting"})
	for m, want := range map[*meter]string{first: "finished", second: "waiting"} {
		if used := m.usedSlots(); len(used) != 2 || used[0].label != want {
			t.Errorf("got %v, want %s and the others", used, want)
		}
	}
}

func TestAPrefixCountsTheTimeOfItsWaits(t *testing.T) {
	admittedPrefixes.Store(nil)
	m := new(meter)
	wait := m.beginWait([]string{"order:1"})
	wait.began = wait.began.Add(-time.Hour)
	waited := float64(wait.end(acquiresBusy).Microseconds()) / 1e6
	expectFigures(t, m.snapshot(agentGauges{}), figures{"prefix_wait_seconds_total order": waited})
}

func TestALabelIsNeverEmptyAndKeepsItsSpaces(t *testing.T) {
	for name, want := range map[string]string{"#holdfast-a:1": "#holdfast-a", "a ~\n": `a ~\x0a`} {
		if got := labelOf(prefixOf(name)); got != want {
			t.Errorf("%q has the label %q, want %q", name, got, want)
		}
	}
}
