// SPDX-License-Identifier: MIT

package holdfast

import (
	"context"
	"os"
	"sync"
	"sync/atomic"
	"time"
)

// A Store is a connection to the place where the locks are kept. A program needs only one, which [Open] returns.
// If the store's agent dies, the next call starts a new one.
type Store struct {
	launch   launcher
	meter    *meter
	isLazy   bool
	opened   time.Time
	greeting atomic.Pointer[reply] // the first successful answer to hello

	closing      context.Context // it ends, under mu, when Shutdown or Close is called
	beginClosing context.CancelCauseFunc
	claims       sync.WaitGroup // the waits and grants whose end the agent has not confirmed

	mu    sync.Mutex
	agent *agent // nil until a lazy store is used
}

// Open starts the agent, and connects to the store at url, such as "redis://localhost" or "postgresql://app@db/shop".
// An empty url means $HOLDFAST_STORE, or else the URL in /etc/holdfast/store. On one machine, "sqlite:" names the
// user's local file. The context limits only this call. End the store with [Store.Shutdown] or [Store.Close].
//
// The options are [RequireShared], [Lazy] and [Watchdog]. The usual errors are [ErrAgent] if the command holdfast is
// missing or too old, [ErrInvalid] for a missing or wrong URL, [ErrUnreachable], and [ErrRefused] for a wrong password.
func Open(ctx context.Context, url string, options ...Option) (*Store, error) {
	if ctx.Err() != nil {
		return nil, ctx.Err()
	}
	hello := newRequest("hello", nil, options)
	hello.Version, hello.PID, hello.URL = 1, os.Getpid(), url
	if url == "" {
		hello.URL = os.Getenv("HOLDFAST_STORE")
	}
	s := &Store{meter: new(meter), isLazy: hello.Lazy, opened: time.Now()}
	hello.Lazy = false
	s.launch = newLauncher(hello, s.meter)
	s.closing, s.beginClosing = context.WithCancelCause(context.Background())
	if s.isLazy {
		return s, nil
	}
	if _, err := s.liveAgent(ctx); err != nil {
		s.shutDownBriefly(ctx) // the caller gets no store, so it could not wait for the agent itself
		return nil, err
	}
	return s, nil
}

// liveAgent returns an agent that has opened the store. If it must start one, it tries once.
func (s *Store) liveAgent(ctx context.Context) (*agent, error) {
	if ctx.Err() != nil {
		return nil, ctx.Err()
	}
	a, err := s.currentAgent()
	if err != nil {
		return nil, err
	}
	return a, s.awaitGreeting(ctx, a)
}

func (s *Store) awaitGreeting(ctx context.Context, a *agent) error {
	select {
	case <-a.ready:
		if a.greeting.err == nil && s.greeting.Load() == nil {
			s.greeting.CompareAndSwap(nil, new(a.greeting))
		}
		return a.greeting.err
	case <-ctx.Done():
		return errNoAnswer(ctx, "connect")
	case <-s.closing.Done():
		return ErrClosed
	}
}

func (s *Store) currentAgent() (*agent, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closing.Err() != nil {
		return nil, ErrClosed
	}
	if s.agent == nil || s.agent.hasEnded() {
		successor, err := s.launch()
		if err != nil {
			return nil, err
		}
		s.agent = successor
	}
	return s.agent, nil
}

// openClaim makes Shutdown wait for one more call of s.claims.Done.
func (s *Store) openClaim() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closing.Err() != nil {
		return ErrClosed
	}
	s.claims.Add(1)
	return nil
}
