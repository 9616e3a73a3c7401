// SPDX-License-Identifier: MIT

// Package scrape serves Holdfast's metrics without a library for Prometheus.
package scrape

import (
	"fmt"
	"net/http"

	"holdfast"
)

func serveMetrics(w http.ResponseWriter, _ *http.Request) {
	w.Header().Set("Content-Type", "application/openmetrics-text; version=1.0.0; charset=utf-8")
	fmt.Fprint(w, holdfast.Metrics())
}
