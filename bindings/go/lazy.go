// SPDX-License-Identifier: MIT

package holdfast

import (
	"context"
	"errors"
	"fmt"
	"time"
)

// connectInterval is the time between a lazy store's attempts to connect.
const connectInterval = 250 * time.Millisecond

// agentFor returns an agent that has opened the store. A lazy store tries to connect until the request's wait ends, and
// takes that time off the wait.
func (s *Store) agentFor(ctx context.Context, req *request) (*agent, error) {
	if !s.isLazy {
		return s.liveAgent(ctx)
	}
	began := time.Now()
	a, err := s.connectWithin(ctx, connectLimit(ctx, req.Wait))
	req.spend(time.Since(began))
	return a, err
}

// connectLimit returns how long a call may go on trying. A wait without any limit gets one attempt, because it would
// try a wrong URL for ever and in silence.
func connectLimit(ctx context.Context, wait *float64) time.Duration {
	if wait != nil {
		return duration(*wait)
	}
	if _, hasDeadline := ctx.Deadline(); hasDeadline {
		return longestDuration // the context ends the attempts
	}
	return 0
}

func (s *Store) connectWithin(ctx context.Context, limit time.Duration) (*agent, error) {
	began := time.Now()
	a, err := s.liveAgent(ctx)
	for isOutage(err) && !errors.Is(err, context.DeadlineExceeded) && time.Since(began) < limit {
		outage := err
		s.awaitRetry(ctx, limit-time.Since(began))
		if time.Since(began) >= limit {
			break
		}
		if a, err = s.liveAgent(ctx); errors.Is(err, context.DeadlineExceeded) {
			err = fmt.Errorf("%w: %w", outage, ctx.Err()) // the outage's text says why the store is unreachable
		}
	}
	return a, err
}

func isOutage(err error) bool { return errors.Is(err, ErrUnreachable) || errors.Is(err, ErrNoQuorum) }

// awaitRetry sleeps until the next attempt is due, but at most this long. All callers wake at the same moments, so that
// a crowd starts one agent for each attempt.
func (s *Store) awaitRetry(ctx context.Context, most time.Duration) {
	select {
	case <-time.After(min(connectInterval-time.Since(s.opened)%connectInterval, most)):
	case <-ctx.Done():
	case <-s.closing.Done():
	}
}
