// SPDX-License-Identifier: MIT

// This service is what Prometheus scrapes in the trial. Its only argument is its port.
package main

import (
	"context"
	"errors"
	"fmt"
	"log"
	"net/http"
	"os"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/prometheus/client_golang/prometheus/promhttp"
	"holdfast"
	_ "metrics" // the manual's recipe
)

var wait = holdfast.Wait(10 * time.Second)

type service struct {
	store *holdfast.Store
	db    holdfast.Database[pgx.Tx]
}

func main() {
	ctx := context.Background()
	config := must(pgxpool.ParseConfig(os.Getenv("DATABASE_URL")))
	config.MaxConns = 30
	s := service{
		store: must(holdfast.Open(ctx, "", holdfast.Watchdog(5*time.Second), holdfast.RequireShared())),
		db:    holdfast.FromPgx(must(pgxpool.NewWithConfig(ctx, config))),
	}
	http.Handle("/metrics", promhttp.Handler())
	http.HandleFunc("/lock", func(w http.ResponseWriter, r *http.Request) { fmt.Fprint(w, s.lock(r)) })
	http.HandleFunc("/settle", func(w http.ResponseWriter, r *http.Request) { fmt.Fprint(w, s.settle(r)) })
	log.Fatal(http.ListenAndServe("127.0.0.1:"+os.Args[1], nil))
}

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}

func hold(r *http.Request) error {
	d, err := time.ParseDuration("0" + r.FormValue("hold") + "ms")
	time.Sleep(d)
	return err
}

func (s service) lock(r *http.Request) string {
	work := func(context.Context, *holdfast.Grant) error { return hold(r) }
	switch err := s.store.WithLock(r.Context(), r.FormValue("name"), work, wait); {
	case err == nil:
		return "ok"
	case errors.Is(err, holdfast.ErrLost):
		return "lost"
	default:
		return busyOrFailed(err)
	}
}

func (s service) settle(r *http.Request) string {
	var lost <-chan struct{} // nil unless the work has run
	work := func(ctx context.Context, _ pgx.Tx) error {
		lost = holdfast.Lost(ctx)
		return hold(r)
	}
	names, key := []string{r.FormValue("name")}, holdfast.Key(r.FormValue("key"))
	switch err := holdfast.Transact(r.Context(), s.store, s.db, names, work, key, wait); {
	case err == nil && lost == nil:
		return "repeated"
	case err == nil:
		return "committed"
	case errors.Is(err, holdfast.ErrStale), lost != nil && closesSoon(lost):
		return "stale"
	default:
		return busyOrFailed(err)
	}
}

// closesSoon waits a moment, because another goroutine closes the channel of holdfast.Lost.
func closesSoon(lost <-chan struct{}) bool {
	select {
	case <-lost:
		return true
	case <-time.After(time.Second):
		return false
	}
}

func busyOrFailed(err error) string {
	if errors.Is(err, holdfast.ErrBusy) {
		return "busy"
	}
	return "failed"
}
