// SPDX-License-Identifier: MIT

package holdfast

import "strings"

const (
	metricPrefix    = "holdfast_client_"
	microsPerSecond = 1e6
)

// A series is a figure, and the value of its label.
type series struct {
	label  string
	figure figure
}

// A family is a metric of src/api/metrics.toml, with the values of its label.
type family struct {
	name, kind, help, label string
	values                  []string
}

// figuresOf has a figure for each value of a family's label, or the first figure of its row.
var figuresOf = map[string][]figure{
	"held": {grantsHeld}, "waiting": {acquiresWaiting}, "released": {grantsReleased}, "lost": {grantsLost},
	"renewed": {leasesRenewed}, "unrecorded": {unrecordedRuns}, "request_errors": {requestErrors},
	"notifications": {notifications}, "take_overs": {takeOvers}, "agent_restarts": {agentRestarts},
	"wait_seconds": {waitHistogram}, "hold_seconds": {holdHistogram},
	"prefix_waiting": {prefixWaiting}, "prefix_waits": {prefixWaits}, "prefix_wait_seconds": {prefixWaitTime},

	"acquires": {acquiresGranted, acquiresReentered, acquiresBusy, acquiresCancelled, acquiresFailed},
	"requests": {attemptRequests, releaseRequests, renewalRequests},
	"transactions": {transactionsCommitted, transactionsRepeated, transactionsStale, transactionsBusy,
		transactionsRetried, transactionsUnknown, transactionsFailed},
}

func (m *meter) snapshot(agents agentGauges) (all Snapshot) {
	prefixes, ofAgents := m.usedSlots(), map[string]int64{
		"unanswered_acquires": agents.unanswered, "unconfirmed_acquires": agents.unconfirmed,
		"undelivered_releases": agents.undelivered, "linger_seconds": agents.linger * 1000, "agents_down": agents.down,
	}
	for _, f := range families {
		metric := MetricFamily{Name: metricPrefix + f.name, Help: f.help, Type: f.kind}
		if f.kind == "counter" {
			metric.Name += "_total"
		}
		if value, ok := ofAgents[f.name]; ok {
			metric.Samples = only(value)
		} else {
			metric.Samples = m.samples(f, prefixes)
		}
		if strings.HasSuffix(f.name, "_seconds") {
			toSeconds(metric.Samples)
		}
		all.Families = append(all.Families, metric)
	}
	return all
}

func (m *meter) samples(f family, prefixes []series) []Sample {
	figures := figuresOf[f.name]
	switch {
	case f.kind == "histogram":
		return m.histogram(figures[0])
	case f.label == "":
		return only(m.read(figures[0]))
	case f.label == "prefix":
		return m.labelled(f.label, figures[0], prefixes)
	}
	var all []series
	for i, value := range f.values {
		all = append(all, series{value, figures[i]})
	}
	return m.labelled(f.label, 0, all)
}

func (m *meter) histogram(row figure) []Sample {
	sample := Sample{Value: float64(m.read(row + histogramSum)), Buckets: map[float64]uint64{}}
	for bucket := range figure(boundCount) {
		sample.Count += uint64(m.read(row + bucket))
		sample.Buckets[float64(int64(firstBound)<<bucket)/microsPerSecond] = sample.Count
	}
	sample.Count += uint64(m.read(row + boundCount))
	return []Sample{sample}
}

func only(value int64) []Sample { return []Sample{{Value: float64(value)}} }

// labelled returns a sample for each series. Their figures count from the offset.
func (m *meter) labelled(label string, offset figure, all []series) (samples []Sample) {
	for _, each := range all {
		value := float64(m.read(offset + each.figure))
		samples = append(samples, Sample{Labels: map[string]string{label: each.label}, Value: value})
	}
	return samples
}

func toSeconds(samples []Sample) {
	for i := range samples {
		samples[i].Value /= microsPerSecond
	}
}
