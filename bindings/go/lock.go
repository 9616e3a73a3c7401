// SPDX-License-Identifier: MIT

package holdfast

import (
	"context"
	"errors"
)

// Lock waits for the mutex of this name, which has 1 to 1,024 bytes in UTF-8. The lock is renewed until
// [Grant.Unlock]. It is not re-entrant: a second call waits for the first, even in the same goroutine. The context ends
// only the wait, and not the grant. A wait that has begun outlasts an outage of the store.
//
// The options are [Wait], [Fair], [Lease], [Unattended], [MaxHold], [MinHold] and [Note].
//
// After an error nothing is held. The error is [ErrBusy] if the time of Wait is over, and the context's error if ctx
// has ended. If the deadline of ctx has passed while the store was failing, [errors.Is] also finds that failure, such
// as [ErrUnreachable]. After [Store.Shutdown] or [Store.Close] the error is [ErrClosed].
func (s *Store) Lock(ctx context.Context, name string, options ...Option) (*Grant, error) {
	return s.LockAll(ctx, []string{name}, options...)
}

// TryLock is [Store.Lock] for a caller that has something else to do if the name is busy. For a busy name it returns
// false and no error. It asks the store once, or waits for as long as the option [Wait] says. An outage of the store is
// still an error.
func (s *Store) TryLock(ctx context.Context, name string, options ...Option) (grant *Grant, ok bool, err error) {
	grant, err = s.Lock(ctx, name, append([]Option{Wait(0)}, options...)...)
	if errors.Is(err, ErrBusy) {
		return nil, false, nil
	}
	return grant, err == nil, err
}

// WithLock runs work under the mutex of this name, and unlocks when the work returns or panics. It waits as
// [Store.Lock] does, and has the same options and errors.
//
// The context of the work ends with ctx, or at a loss with the cause [ErrLost]. If the lock was not lost, WithLock
// returns the work's error. If the lock was lost, WithLock returns ErrLost, which wraps the work's error unless that is
// a [context.Canceled] that only the loss has caused. It returns ErrLost even for work that has returned nil, unless
// that work has succeeded with [Grant.Guard].
func (s *Store) WithLock(ctx context.Context, name string, work func(context.Context, *Grant) error,
	options ...Option) error {
	grant, err := s.Lock(ctx, name, options...)
	if err != nil {
		return err
	}
	defer grant.Unlock()
	if err := grant.run(ctx, work); err != nil {
		return err
	}
	return grant.Unlock()
}

// LockAll takes the mutexes of all names, or none of them. It takes 1 to 1,000 names, and has the options and errors of
// [Store.Lock]. It holds some names for at most one server timeout while it waits for the others, so two callers cannot
// deadlock. If one of the locks is lost, the whole grant is lost.
func (s *Store) LockAll(ctx context.Context, names []string, options ...Option) (*Grant, error) {
	r := s.acquire(ctx, newRequest("mutex", names, options))
	return r.grant, r.err
}

// ReadLock takes the read lock of a name, which admits many readers or one writer. It has the options and errors of
// [Store.Lock]. A name that is in use as a mutex or a semaphore gives [ErrConflict].
func (s *Store) ReadLock(ctx context.Context, name string, options ...Option) (*Grant, error) {
	r := s.acquire(ctx, newRequest("reader", []string{name}, options))
	return r.grant, r.err
}

// WriteLock takes the write lock of a name, which excludes other writers and the holders of [Store.ReadLock]. It has
// the options and errors of [Store.Lock]. Unlock your own read lock of the name first, because WriteLock would wait for
// that one too.
func (s *Store) WriteLock(ctx context.Context, name string, options ...Option) (*Grant, error) {
	r := s.acquire(ctx, newRequest("writer", []string{name}, options))
	return r.grant, r.err
}

// Semaphore takes one of limit permits, or as many as the option [Weight] says. It also has the options and errors of
// [Store.Lock]. All users of a name must give the same limit; another limit gives [ErrConflict].
func (s *Store) Semaphore(ctx context.Context, name string, limit int, options ...Option) (*Grant, error) {
	req := newRequest("semaphore", []string{name}, options)
	req.Limit = &limit
	r := s.acquire(ctx, req)
	return r.grant, r.err
}

// run calls work with a context that ends with ctx or with the grant. If the work fails after a loss, the error names
// the loss. A bare context.Canceled would pass for a clean shutdown.
func (g *Grant) run(ctx context.Context, work func(context.Context, *Grant) error) error {
	workCtx, stop := endingWith(ctx, g.ctx)
	defer stop()
	err := work(watchedContext{workCtx, g}, g)
	if err == nil || errors.Is(err, ErrLost) || !g.isLost() {
		return err
	}
	if errors.Is(err, context.Canceled) && ctx.Err() == nil {
		return fail("HF_LOST", "the lock %q was lost, which has stopped its work: %v", g.names[0], err)
	}
	return fail("HF_LOST", "the lock %q was lost, and its work has failed: %w", g.names[0], err)
}

func (g *Grant) isLost() bool {
	g.agent.mu.Lock()
	defer g.agent.mu.Unlock()
	g.check()
	return errors.Is(context.Cause(g.ctx), ErrLost)
}

// endingWith returns a child of ctx that also ends with other, and then has the same cause.
func endingWith(ctx, other context.Context) (context.Context, context.CancelFunc) {
	child, cancel := context.WithCancelCause(ctx)
	stop := context.AfterFunc(other, func() { cancel(context.Cause(other)) })
	return child, func() {
		stop()
		cancel(nil)
	}
}
