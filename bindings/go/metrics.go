// SPDX-License-Identifier: MIT

package holdfast

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// Metrics returns the metrics of the whole process: the sum of all its stores, including the closed ones, and of the
// transactions that had no store. docs/reference/metrics.md describes them.
//
// It starts no agent, and sends nothing to a store. It waits at most 1 s for the figures that only the agents know, and
// then uses their last answers.
//
// If a context's deadline ends the wait for a store's lock, the acquire counts as busy, or as failed during an outage.
// Take-overs are counted and logged only on MySQL. PostgreSQL reports them in its own log, and as a notice that only
// your own handler gets, such as pgx's OnNotice.
func Metrics() Snapshot {
	var meters []*meter
	openMeters.Range(func(m, _ any) bool {
		meters = append(meters, m.(*meter))
		return true
	})
	return processMeter.snapshot(scrapeAgents(meters...))
}

// Metrics is the function [Metrics] for this store alone. It also works after the store is closed.
func (s *Store) Metrics() Snapshot { return s.meter.snapshot(scrapeAgents(s.meter)) }

// A Snapshot has the metrics as one call of [Metrics] or [Store.Metrics] has read them.
type Snapshot struct {
	Families []MetricFamily
}

// A MetricFamily is one metric, with a sample for each value of its label.
type MetricFamily struct {
	Name    string // as in a query, such as "holdfast_client_lost_total"
	Help    string
	Type    string // "counter", "gauge" or "histogram"
	Samples []Sample
}

// A Sample is one series of a counter or a gauge, or a whole histogram. Times are in seconds.
type Sample struct {
	Labels  map[string]string  // at most one
	Value   float64            // for a histogram, the sum of its times
	Count   uint64             // only for a histogram: the number of its times
	Buckets map[float64]uint64 // only for a histogram: for each finite bound, the number of times up to it
}

// Value returns one number, and whether the snapshot has it. For a metric with a label, also pass the label's value, as
// in Value("holdfast_client_acquires_total", "busy"). For a histogram, add "_count" or "_sum" to its name.
func (s Snapshot) Value(name string, label ...string) (value float64, ok bool) {
	for _, family := range s.Families {
		for _, line := range family.lines() {
			if line.name == name && line.labelValue == firstOrZero(label) && len(label) <= 1 {
				return line.value, true
			}
		}
	}
	return 0, false
}

// String returns the snapshot as OpenMetrics text. Serve it with the content type
// "application/openmetrics-text; version=1.0.0; charset=utf-8".
func (s Snapshot) String() string {
	var text strings.Builder
	for _, family := range s.Families {
		name := strings.TrimSuffix(family.Name, "_total")
		fmt.Fprintf(&text, "# HELP %s %s\n# TYPE %s %s\n", name, family.Help, name, family.Type)
		if strings.HasSuffix(name, "_seconds") {
			fmt.Fprintf(&text, "# UNIT %s seconds\n", name)
		}
		for _, line := range family.lines() {
			fmt.Fprintln(&text, line)
		}
	}
	return text.String() + "# EOF\n"
}

// A metricLine is one number of the text.
type metricLine struct {
	name, label, labelValue string
	value                   float64
}

var labelEscaper = strings.NewReplacer(`\`, `\\`, `"`, `\"`)

func (l metricLine) String() string {
	value := strconv.FormatFloat(l.value, 'f', -1, 64)
	if l.label == "" {
		return l.name + " " + value
	}
	return fmt.Sprintf(`%s{%s="%s"} %s`, l.name, l.label, labelEscaper.Replace(l.labelValue), value)
}

func (f MetricFamily) lines() (lines []metricLine) {
	for _, sample := range f.Samples {
		if f.Type == "histogram" {
			lines = append(lines, sample.histogramLines(f.Name)...)
			continue
		}
		line := metricLine{name: f.Name, value: sample.Value}
		for label, value := range sample.Labels {
			line.label, line.labelValue = label, value
		}
		lines = append(lines, line)
	}
	return lines
}

func (s Sample) histogramLines(name string) (lines []metricLine) {
	var bounds []float64
	for bound := range s.Buckets {
		bounds = append(bounds, bound)
	}
	slices.Sort(bounds)
	for _, bound := range bounds {
		lines = append(lines, metricLine{name + "_bucket", "le", fmt.Sprintf("%.6f", bound), float64(s.Buckets[bound])})
	}
	return append(lines,
		metricLine{name + "_bucket", "le", "+Inf", float64(s.Count)},
		metricLine{name: name + "_count", value: float64(s.Count)},
		metricLine{name: name + "_sum", value: s.Value})
}
