// SPDX-License-Identifier: MIT

// Package holdfast has locks that hold across machines, and guards that keep a database right when a lock fails.
//
// To change a database under a lock, or exactly once, use [Transact]. For other work, use [Store.Lock] or [Store.Once].
//
// The locks are held by a child process, "holdfast serve", which must be on the PATH or named by $HOLDFAST_AGENT.
// Stores and grants are safe for concurrent use. Like a [sync.Mutex], a lock is not re-entrant.
package holdfast

import (
	"context"
	"errors"
	"os"
	"sync"
	"time"
)

// A Store is a connection to the place where the locks are kept. A program needs only one.
type Store struct {
	launch launch

	mu     sync.Mutex
	agent  *agent
	closed bool
}

// Open connects to the store at url. An empty url means $HOLDFAST_STORE, or else the URL in /etc/holdfast/store, or
// else a local file, which excludes no other machine. The context bounds only this call. The only option is [Watchdog].
func Open(ctx context.Context, url string, options ...Option) (*Store, error) {
	hello := newRequest("hello", nil, options)
	hello.Version, hello.PID, hello.URL = 1, os.Getpid(), url
	if url == "" {
		hello.URL = os.Getenv("HOLDFAST_STORE")
	}
	s := &Store{launch: findAgent(hello)}
	if _, err := s.liveAgent(ctx); err != nil {
		s.Close()
		return nil, err
	}
	return s, nil
}

// Close ends all waits. Grants that are still held are lost, and their names become free within one lease.
func (s *Store) Close() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.closed = true
	if s.agent != nil {
		s.agent.close()
	}
	return nil
}

// Lock waits for the mutex of this name. The context ends only the wait, and not the grant.
func (s *Store) Lock(ctx context.Context, name string, options ...Option) (*Grant, error) {
	return s.LockAll(ctx, []string{name}, options...)
}

// LockAll takes the mutexes of all names, or none. It holds none of them while it waits.
func (s *Store) LockAll(ctx context.Context, names []string, options ...Option) (*Grant, error) {
	r := s.acquire(ctx, newRequest("mutex", names, options))
	return r.grant, r.err
}

// ReadLock takes the read lock of a name, which has many readers or one writer.
func (s *Store) ReadLock(ctx context.Context, name string, options ...Option) (*Grant, error) {
	r := s.acquire(ctx, newRequest("reader", []string{name}, options))
	return r.grant, r.err
}

// WriteLock takes the write lock that excludes the holders of [Store.ReadLock].
func (s *Store) WriteLock(ctx context.Context, name string, options ...Option) (*Grant, error) {
	r := s.acquire(ctx, newRequest("writer", []string{name}, options))
	return r.grant, r.err
}

// Semaphore takes one of limit permits. All users of a name must give the same limit.
func (s *Store) Semaphore(ctx context.Context, name string, limit int, options ...Option) (*Grant, error) {
	req := newRequest("semaphore", []string{name}, options)
	req.Limit = &limit
	r := s.acquire(ctx, req)
	return r.grant, r.err
}

// acquire asks again if a pause has cost the wait or its grant, and once if the agent has died.
func (s *Store) acquire(ctx context.Context, req request) reply {
	for restarted := false; ; {
		began := time.Now()
		a, err := s.liveAgent(ctx)
		if err != nil {
			return reply{err: err}
		}
		r := a.acquire(ctx, req)
		if errors.Is(r.err, ErrAgent) && !restarted {
			restarted = true
		} else if !errors.Is(r.err, ErrLost) || req.Wait != nil && *req.Wait == 0 {
			return r
		}
		if req.Wait != nil {
			Wait(duration(*req.Wait) - time.Since(began))(&req)
		}
	}
}

func (s *Store) liveAgent(ctx context.Context) (*agent, error) {
	if ctx.Err() != nil {
		return nil, ctx.Err()
	}
	a, err := s.currentAgent()
	if err != nil {
		return nil, err
	}
	select {
	case <-a.ready:
		return a, a.helloErr
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

func (s *Store) currentAgent() (_ *agent, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed {
		return nil, ErrClosed
	}
	if s.agent == nil || s.agent.hasEnded() {
		s.agent, err = s.launch.start()
	}
	return s.agent, err
}
