// SPDX-License-Identifier: MIT

package holdfast

import (
	"context"
	"errors"
	"reflect"
	"runtime"
	"sync"
	"sync/atomic"
	"time"
)

// Lost returns a channel that is closed if a lock of [Transact] is lost. Pass the context of the work.
//
// Use the channel to stop early, or to stop effects outside the database. Holdfast cannot see whether the work has
// stopped. So after a loss, work that has called Lost is rolled back, and if it returns nil, Transact reports
// [ErrRetry]. Work that has never called Lost can still commit, because the guard makes later holders wait for it.
//
// The channel is nil, and so never ready, for any other context.
func Lost(ctx context.Context) <-chan struct{} {
	if run := runOf(ctx); run != nil {
		run.isWatched.Store(true)
		for _, grant := range run.grants {
			grant.watched.Store(true)
		}
		return run.lost
	}
	return nil
}

// PeriodOf returns the label of the period, such as "2026-03-29", for the context of work that [Transact] runs with
// [Every]. For any other context it returns "".
func PeriodOf(ctx context.Context) string {
	if run := runOf(ctx); run != nil {
		return run.period
	}
	return ""
}

// A workRun is what the context of the work knows about its call of Transact.
type workRun struct {
	lost      chan struct{}
	grants    []*Grant
	period    string
	meter     *meter
	isWatched atomic.Bool // the work has called Lost
	hasEnded  atomic.Bool
}

type workRunKey struct{}

func runOf(ctx context.Context) *workRun {
	run, _ := ctx.Value(workRunKey{}).(*workRun)
	return run
}

// workContext returns the context for work under these grants, and a function to call when its transaction has ended.
// A loss does not cancel that context, because a driver would then abort a healthy transaction.
func workContext(ctx context.Context, m *meter, grants []*Grant) (context.Context, func()) {
	run := &workRun{lost: make(chan struct{}), grants: grants, meter: m}
	signalLoss := sync.OnceFunc(func() { close(run.lost) })
	for _, grant := range grants {
		watchLoss(grant, signalLoss)
		if grant.period != "" {
			run.period = grant.period
		}
	}
	return context.WithValue(ctx, workRunKey{}, run), func() { run.hasEnded.Store(true) }
}

func watchLoss(grant *Grant, signalLoss func()) {
	context.AfterFunc(grant.ctx, func() {
		if errors.Is(context.Cause(grant.ctx), ErrLost) {
			signalLoss()
		}
	})
}

// mayHaveGivenUp reports whether the work of this context can have seen a loss.
func mayHaveGivenUp(ctx context.Context) bool {
	run := runOf(ctx)
	if run == nil {
		return false
	}
	select {
	case <-run.lost:
		return run.isWatched.Load()
	default:
		return false
	}
}

// errAfterLoss is the error for work that may have stopped at the loss of its lock.
func errAfterLoss(p plan, workBegan time.Time) error {
	advice := "repeat it, or pass Retries"
	for _, limit := range []time.Duration{duration(p.mutex.Lease), duration(p.mutex.MaxHold)} {
		// A loss is signalled before the limit. Work that has mostly waited for its guard needs no more time.
		if limit > 0 && time.Since(p.lockedAt) >= limit/5*4 && time.Since(workBegan) >= limit/2 {
			advice = "the work has used up its Lease or MaxHold, so give it more time"
		}
	}
	return fail("HF_RETRY", "a lock was lost, and the work may have stopped early, since it watches Lost; "+
		"the transaction was rolled back: %s", advice)
}

// callWork calls the application's work. Its frame on the stack shows that the goroutine is inside a transaction.
func callWork(work func() error) error { return work() }

var callWorkName = runtime.FuncForPC(reflect.ValueOf(callWork).Pointer()).Name()

// isInsideWork reports whether the caller is part of a transaction's work. The context reveals that in any goroutine.
// The stack reveals it for a helper that uses another context, and would otherwise wait for its own lock for ever.
func isInsideWork(ctx context.Context) bool {
	if run := runOf(ctx); run != nil && !run.hasEnded.Load() {
		return true
	}
	frames := runtime.CallersFrames(callers())
	for {
		frame, hasMore := frames.Next()
		if frame.Function == callWorkName {
			return true
		}
		if !hasMore {
			return false
		}
	}
}

// callers returns the whole stack of this goroutine.
func callers() []uintptr {
	for size := 64; ; size *= 4 {
		stack := make([]uintptr, size)
		if depth := runtime.Callers(0, stack); depth < size {
			return stack[:depth]
		}
	}
}
