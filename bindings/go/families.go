// SPDX-License-Identifier: MIT

package holdfast

// The names and help texts are those of src/api/metrics.c.

const (
	metricPrefix    = "holdfast_client_"
	microsPerSecond = 1e6
)

// A series is a figure, and the value of its label.
type series struct {
	label  string
	figure figure
}

var acquireSeries = []series{
	{"acquired", acquiresGranted}, {"reentered", acquiresReentered}, {"busy", acquiresBusy},
	{"cancelled", acquiresCancelled}, {"failed", acquiresFailed},
}

var transactionSeries = []series{
	{"committed", transactionsCommitted}, {"repeated", transactionsRepeated}, {"stale", transactionsStale},
	{"busy", transactionsBusy}, {"retried", transactionsRetried}, {"unknown", transactionsUnknown},
	{"failed", transactionsFailed},
}

var requestSeries = []series{{"attempt", attemptRequests}, {"release", releaseRequests}, {"renew", renewalRequests}}

func (m *meter) snapshot(agents agentGauges) Snapshot {
	families := append(m.ownFamilies(agents), m.prefixFamilies()...)
	return Snapshot{append(families, m.agentFamilies(agents)...)}
}

func (m *meter) ownFamilies(agents agentGauges) []MetricFamily {
	return []MetricFamily{
		gauge("held", "Grants held now.", m.single(grantsHeld)),
		gauge("waiting", "Acquires in progress.", m.single(acquiresWaiting)),
		counter("acquires", "Finished acquires.", m.labelled("outcome", 0, acquireSeries)),
		counter("released", "Grants released.", m.single(grantsReleased)),
		counter("lost", "Grants lost before their release.", m.single(grantsLost)),
		m.histogram("wait_seconds", "Time from the call of an acquire to its grant.", waitHistogram),
		m.histogram("hold_seconds", "Time from a grant to its release.", holdHistogram),
		counter("transactions", "Transactions by outcome.", m.labelled("outcome", 0, transactionSeries)),
		counter("take_overs", "Silent holders whose transaction this program has ended.", m.single(takeOvers)),
		counter("agent_restarts", "Agents started in place of one that had died.", m.single(agentRestarts)),
		gauge("agents_down", "Agents that have died and are not replaced yet, or do not answer.", only(agents.down)),
	}
}

func (m *meter) prefixFamilies() []MetricFamily {
	used := m.usedSlots()
	byPrefix := func(row figure) []Sample { return m.labelled("prefix", row, used) }
	return []MetricFamily{
		gauge("prefix_waiting", "Callers that wait now, by the first part of the name.", byPrefix(prefixWaiting)),
		counter("prefix_waits", "Finished waits, with any outcome.", byPrefix(prefixWaits)),
		counter("prefix_wait_seconds", "Time spent in finished waits.", inSeconds(byPrefix(prefixWaitTime))),
	}
}

func (m *meter) agentFamilies(agents agentGauges) []MetricFamily {
	return []MetricFamily{
		gauge("unanswered_acquires", "Acquires in progress whose last request got no reply.", only(agents.unanswered)),
		gauge("unconfirmed_acquires", "Acquires in progress that wait for replicas.", only(agents.unconfirmed)),
		gauge("undelivered_releases", "Releases that have not reached the store yet.", only(agents.undelivered)),
		gauge("linger_seconds", "Time for which a minimum hold still needs this client.",
			inSeconds(only(agents.linger*1000))),
		counter("renewed", "Leases renewed.", m.single(leasesRenewed)),
		counter("requests", "Requests to the store. One renewal request covers many leases.",
			m.labelled("operation", 0, requestSeries)),
		counter("unrecorded", "Runs and successes of jobs that could not be recorded.", m.single(unrecordedRuns)),
		counter("notifications", "Notifications received from the store.", m.single(notifications)),
		counter("request_errors", "Requests to the store that failed.", m.single(requestErrors)),
	}
}

func gauge(name, help string, samples []Sample) MetricFamily {
	return MetricFamily{metricPrefix + name, help, "gauge", samples}
}

func counter(name, help string, samples []Sample) MetricFamily {
	return MetricFamily{metricPrefix + name + "_total", help, "counter", samples}
}

func (m *meter) histogram(name, help string, row figure) MetricFamily {
	sample := Sample{Value: float64(m.read(row + histogramSum)), Buckets: map[float64]uint64{}}
	for bucket := range figure(boundCount) {
		sample.Count += uint64(m.read(row + bucket))
		sample.Buckets[float64(int64(firstBound)<<bucket)/microsPerSecond] = sample.Count
	}
	sample.Count += uint64(m.read(row + boundCount))
	return MetricFamily{metricPrefix + name, help, "histogram", inSeconds([]Sample{sample})}
}

func only(value int64) []Sample { return []Sample{{Value: float64(value)}} }

func (m *meter) single(f figure) []Sample { return only(m.read(f)) }

// labelled returns a sample for each series. Their figures count from the offset.
func (m *meter) labelled(label string, offset figure, all []series) (samples []Sample) {
	for _, each := range all {
		value := float64(m.read(offset + each.figure))
		samples = append(samples, Sample{Labels: map[string]string{label: each.label}, Value: value})
	}
	return samples
}

func inSeconds(samples []Sample) []Sample {
	for i := range samples {
		samples[i].Value /= microsPerSecond
	}
	return samples
}
