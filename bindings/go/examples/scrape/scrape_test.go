// SPDX-License-Identifier: MIT

package scrape

import (
	"context"
	"net/http/httptest"
	"strings"
	"testing"

	"holdfast"
)

func TestAScrapeShowsAHeldLock(t *testing.T) {
	ctx := context.Background()
	store, err := holdfast.Open(ctx, "memory:")
	if err != nil {
		t.Fatal(err)
	}
	defer store.Close()
	if _, err := store.Lock(ctx, "export"); err != nil {
		t.Fatal(err)
	}

	reply := httptest.NewRecorder()
	serveMetrics(reply, nil)
	if text := reply.Body.String(); !strings.Contains(text, "\nholdfast_client_held 1\n") {
		t.Fatalf("got %s", text)
	}
}
