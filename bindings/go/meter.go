// SPDX-License-Identifier: MIT

package holdfast

import (
	"math/bits"
	"sync/atomic"
	"time"
)

// A figure is the place of one number in a meter. Times are in microseconds.
type figure int

const (
	grantsHeld figure = iota
	grantsReleased
	grantsLost
	acquiresWaiting
	acquiresGranted
	acquiresReentered // always 0, since no lock is re-entrant in Go
	acquiresBusy
	acquiresCancelled
	acquiresFailed
	acquiresAnsweredByMark // no metric shows these
	transactionsCommitted
	transactionsRepeated
	transactionsStale
	transactionsBusy
	transactionsRetried
	transactionsUnknown
	transactionsFailed
	takeOvers
	agentRestarts
	leasesRenewed
	attemptRequests
	releaseRequests
	renewalRequests
	requestErrors
	notifications
	unrecordedRuns

	// Each of these is the first of a row of figures.
	waitHistogram
	holdHistogram  = waitHistogram + histogramSize
	prefixWaiting  = holdHistogram + histogramSize
	prefixWaits    = prefixWaiting + prefixSlots
	prefixWaitTime = prefixWaits + prefixSlots

	figureCount = prefixWaitTime + prefixSlots
)

// A histogram has a bucket for each bound, a bucket for longer times, and the sum. Each bound is twice the one before.
const (
	firstBound    = 128
	boundCount    = 24
	histogramSum  = boundCount + 1
	histogramSize = histogramSum + 1
)

// A meter has the figures of one store, or of the process.
type meter struct {
	figures [figureCount]atomic.Int64
	agent   atomic.Pointer[agent] // the last one that has opened the store; nil after the store is closed
}

// processMeter counts each event as it happens, so it need not remember closed stores.
var processMeter = new(meter)

// meterOf returns the meter for a call with this store, which may be nil.
func meterOf(s *Store) *meter {
	if s == nil {
		return processMeter
	}
	return s.meter
}

func (m *meter) add(f figure, amount int64) {
	m.figures[f].Add(amount)
	if m != processMeter {
		processMeter.figures[f].Add(amount)
	}
}

func (m *meter) count(f figure) { m.add(f, 1) }

func (m *meter) read(f figure) int64 { return m.figures[f].Load() }

func (m *meter) observe(histogram figure, d time.Duration) {
	bucket := min(bits.Len64(uint64(d.Microseconds()/firstBound)), boundCount)
	m.count(histogram + figure(bucket))
	m.add(histogram+histogramSum, d.Microseconds())
}
