// SPDX-License-Identifier: MIT

package holdfast

import (
	"math"
	"time"
)

// databaseWait limits each wait in the database, if the call has no limit of its own.
const databaseWait = 10 * time.Second

// A waitLimit shares the time of the option Wait among all waits of one call.
type waitLimit struct {
	wait  *float64 // in milliseconds; nil if the caller has given none
	since time.Time
}

func newWaitLimit(wait *float64) *waitLimit { return &waitLimit{wait, time.Now()} }

// left returns the wait for a store's lock.
func (l *waitLimit) left() *float64 {
	if l.wait == nil {
		return nil
	}
	return new(max(*l.wait-millis(time.Since(l.since)), 0))
}

// inDatabase returns the wait for another transaction, in whole milliseconds. It is never endless.
func (l *waitLimit) inDatabase() int64 {
	if l.wait == nil || *l.wait >= millis(longestDuration) {
		return databaseWait.Milliseconds()
	}
	return int64(math.Ceil(*l.left()))
}

// shorten returns as much of a pause as the limit allows.
func (l *waitLimit) shorten(pause time.Duration) time.Duration {
	return min(pause, duration(valueOr(l.left(), millis(pause))))
}

// excludeWork follows work that began at this time, and is no wait.
func (l *waitLimit) excludeWork(began time.Time) { l.since = l.since.Add(time.Since(began)) }

// allowForTakeOver leaves time for the rollback of a holder that take-over has just ended.
func (l *waitLimit) allowForTakeOver() {
	if least := millis(time.Second); valueOr(l.left(), least) < least {
		*l = waitLimit{&least, time.Now()}
	}
}
