// SPDX-License-Identifier: MIT

// Holds one lock beside goroutines that compute on one processor, and prints for how long it has lasted.
//
//	goroutines REDIS_URL holdfast|redsync GOROUTINES LEASE LEASES
package main

import (
	"context"
	"fmt"
	"os"
	"runtime"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/go-redsync/redsync/v4"
	"github.com/go-redsync/redsync/v4/redis/goredis/v9"
	"github.com/redis/go-redis/v9"
	"holdfast"
)

var ctx = context.Background()

// A holder's channel is closed when its library reports a loss. Its release tells whether the lock was still held.
type holder struct {
	lost    <-chan struct{}
	release func() bool
}

type library func(url, name string, lease time.Duration) holder

func withHoldfast(url, name string, lease time.Duration) holder {
	store := must(holdfast.Open(ctx, url, holdfast.Watchdog(lease)))
	grant := must(store.Lock(ctx, name))
	return holder{grant.Context().Done(), func() bool { return grant.Unlock() == nil }}
}

// withRedsync extends the lock after each third of its lease, as Holdfast's agent does.
func withRedsync(url, name string, lease time.Duration) holder {
	pool := goredis.NewPool(redis.NewClient(must(redis.ParseURL(url))))
	mutex := redsync.New(pool).NewMutex(name, redsync.WithExpiry(lease))
	must(0, mutex.Lock())
	lost, ticks := make(chan struct{}), time.Tick(lease/3)
	go func() {
		defer close(lost)
		for range ticks {
			// A late reply is no loss yet, so this gives up only once the last confirmed extension has run out.
			if ok, _ := mutex.Extend(); !ok && time.Now().After(mutex.Until()) {
				return
			}
		}
	}()
	return holder{lost, func() bool {
		wasHeld, _ := mutex.Unlock()
		return wasHeld
	}}
}

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func compute(isOver *atomic.Bool) {
	for !isOver.Load() {
	}
}

func main() {
	runtime.GOMAXPROCS(1)
	url, name := os.Args[1], os.Args[2]
	count, lease, leases := must(strconv.Atoi(os.Args[3])), must(time.ParseDuration(os.Args[4])), os.Args[5]
	take := map[string]library{"holdfast": withHoldfast, "redsync": withRedsync}[name]
	held := take(url, fmt.Sprint("goroutines:", os.Getpid()), lease)
	end := time.After(lease * time.Duration(must(strconv.Atoi(leases))))
	began, verdict := time.Now(), "kept for"
	var isOver atomic.Bool
	for i := 0; i < count; i++ {
		go compute(&isOver)
	}
	select {
	case <-held.lost:
		verdict = "LOST within"
	case <-end:
	}
	isOver.Store(true)
	if !held.release() {
		verdict = "LOST within"
	}
	fmt.Printf("%-8s lease %v, %4d goroutines: %s %.0f s\n", name, lease, count, verdict, time.Since(began).Seconds())
}
