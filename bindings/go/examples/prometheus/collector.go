// SPDX-License-Identifier: MIT

// Package metrics gives Holdfast's metrics to prometheus/client_golang. Copy it into your program.
package metrics

import (
	"github.com/prometheus/client_golang/prometheus"
	"holdfast"
)

func init() { prometheus.MustRegister(collector{}) }

type collector struct{}

// Describe announces nothing, because a new prefix adds series.
func (collector) Describe(chan<- *prometheus.Desc) {}

func (collector) Collect(out chan<- prometheus.Metric) {
	for _, family := range holdfast.Metrics().Families {
		for _, sample := range family.Samples {
			desc := prometheus.NewDesc(family.Name, family.Help, nil, sample.Labels)
			switch family.Type {
			case "counter":
				out <- prometheus.MustNewConstMetric(desc, prometheus.CounterValue, sample.Value)
			case "gauge":
				out <- prometheus.MustNewConstMetric(desc, prometheus.GaugeValue, sample.Value)
			case "histogram":
				out <- prometheus.MustNewConstHistogram(desc, sample.Count, sample.Value, sample.Buckets)
			}
		}
	}
}
