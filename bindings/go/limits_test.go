// SPDX-License-Identifier: MIT

package holdfast

import (
	"bytes"
	"context"
	"strings"
	"testing"
	"time"
)

func TestARequestMayHaveAnySize(t *testing.T) {
	s := openAt(t, "memory:")
	body, runs := bytes.Repeat([]byte("x"), 5e6), 0
	work := func(context.Context, *Grant) ([]byte, error) { runs++; return nil, nil }
	must(s.Once(ctx, "hook", work, Request(body), Keep(time.Hour)))
	must(s.Once(ctx, "hook", work, Request(body), Keep(time.Hour)))
	expect(t, errOf(s.Once(ctx, "hook", work, Request(body[1:]), Keep(time.Hour))), ErrMismatch)
	if runs != 1 {
		t.Fatalf("the work has run %d times", runs)
	}
}

func TestOversizeNamesAreRefusedBeforeTheStoreIsAsked(t *testing.T) {
	s := openAt(t, "memory:")
	s.Close()
	for _, names := range [][]string{{strings.Repeat("\xff", 2e6)}, {strings.Repeat("x", nameMax+1)},
		strings.Split(strings.Repeat("x", namesMax+1), "")} {
		for _, err := range []error{s.acquire(ctx, request{Names: names}).err, errOf(newPlan(s, names, nil))} {
			if expect(t, err, ErrInvalid); len(err.Error()) > 600 {
				t.Errorf("the error has %d bytes", len(err.Error()))
			}
		}
	}
}

func TestALimitCountsWaitsButNoWork(t *testing.T) {
	anHourAgo := time.Now().Add(-time.Hour)
	spent, worked := waitLimit{new(60_000.0), anHourAgo}, waitLimit{new(60_000.0), anHourAgo}
	worked.excludeWork(anHourAgo)
	if spent.inDatabase() != 0 || spent.shorten(time.Second) != 0 || worked.inDatabase() == 0 {
		t.Fatalf("%d ms are left after waits, and %d ms after work", spent.inDatabase(), worked.inDatabase())
	}
	if spent.allowForTakeOver(); *spent.wait != 1000 {
		t.Fatalf("a take-over leaves %v ms", *spent.wait)
	}
}

func TestAWaitInTheDatabaseIsNeverEndless(t *testing.T) {
	for _, wait := range []*float64{nil, new(millis(longestDuration))} {
		limit := newWaitLimit(wait)
		if limit.allowForTakeOver(); limit.wait != wait || limit.inDatabase() != databaseWait.Milliseconds() {
			t.Errorf("got %d ms", limit.inDatabase())
		}
	}
}
