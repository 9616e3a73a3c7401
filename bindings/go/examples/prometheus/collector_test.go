// SPDX-License-Identifier: MIT

package metrics

import (
	"context"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus/promhttp"
	"holdfast"
)

func TestTheUsualHandlerServesEveryFamily(t *testing.T) {
	ctx := context.Background()
	store, err := holdfast.Open(ctx, "memory:")
	if err != nil {
		t.Fatal(err)
	}
	defer store.Close()
	grant, err := store.LockAll(ctx, []string{"order:1", "a\"\n:1"})
	if err != nil {
		t.Fatal(err)
	}
	defer grant.Unlock()

	want := []string{
		`holdfast_client_held 1`,
		`holdfast_client_acquires_total{outcome="acquired"} 1`,
		`holdfast_client_wait_seconds_bucket{le="1073.741824"} 1`,
		`holdfast_client_prefix_waits_total{prefix="a\"\\x0a"} 1`,
	}
	for _, family := range store.Metrics().Families {
		want = append(want, "# TYPE "+family.Name+" "+family.Type)
	}
	response := httptest.NewRecorder()
	promhttp.Handler().ServeHTTP(response, httptest.NewRequest("GET", "/metrics", nil))
	for _, line := range want {
		if !strings.Contains(response.Body.String(), line+"\n") {
			t.Fatalf("%s is not in:\n%s", line, response.Body)
		}
	}
}
