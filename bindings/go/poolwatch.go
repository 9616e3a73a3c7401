// SPDX-License-Identifier: MIT

package holdfast

import (
	"context"
	"database/sql"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// A poolWatch is the goroutine that looks at the holders for all waiters of one pool. It ends when none is left.
type poolWatch struct {
	pool     *sql.DB
	subjects map[string]*subject // by the names' literal
	wake     chan struct{}
	isOff    bool // the last look has found take-over off, so only a wait in vain gets another
}

// A subject is a set of names that calls wait for. It gets a look at once, and then at most one in each second.
type subject struct {
	*holderWatch
	waits     []*atomic.Bool // each becomes true when its wait ends
	isAsked   bool           // a wait has ended in vain since the last look
	firstLook context.Context
	hasLooked context.CancelFunc // ends firstLook
}

var (
	poolWatches   = map[*sql.DB]*poolWatch{}
	poolWatchesMu sync.Mutex // also guards their subjects
)

// watchThrough asks for looks until the wait has ended. Without a wait, it asks for one look.
func watchThrough(pool *sql.DB, w *holderWatch, waitHasEnded *atomic.Bool) *subject {
	poolWatchesMu.Lock()
	defer poolWatchesMu.Unlock()
	p := poolWatches[pool]
	if p == nil {
		p = &poolWatch{pool: pool, subjects: map[string]*subject{}, wake: make(chan struct{}, 1)}
		poolWatches[pool] = p
		go p.run()
	}
	s := p.subjectOf(w)
	if waitHasEnded != nil {
		s.waits = append(s.waits, waitHasEnded)
	} else {
		s.isAsked = true
	}
	select {
	case p.wake <- struct{}{}:
	default:
	}
	return s
}

func (p *poolWatch) subjectOf(w *holderWatch) *subject {
	if p.subjects[w.literal] == nil {
		s := &subject{holderWatch: w}
		s.firstLook, s.hasLooked = context.WithCancel(context.Background())
		p.subjects[w.literal] = s
	}
	return p.subjects[w.literal]
}

// awaitReport waits only briefly, because the caller's own wait has ended.
func (s *subject) awaitReport(ctx context.Context) string {
	brief, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	select {
	case <-s.firstLook.Done():
	case <-brief.Done():
	}
	return valueOr(s.report.Load(), "")
}

func (p *poolWatch) run() {
	ticker := time.NewTicker(shortestSilence)
	defer ticker.Stop()
	for goesOn := true; goesOn; {
		var due []*subject
		select {
		case <-ticker.C:
			due, goesOn = p.takeDue(true)
		case <-p.wake:
			due, goesOn = p.takeDue(false)
		}
		if len(due) > 0 {
			p.lookAt(due)
		}
	}
}

// takeDue returns the subjects that need a look now. At a tick, it forgets those that nobody wants.
func (p *poolWatch) takeDue(isTick bool) (due []*subject, goesOn bool) {
	poolWatchesMu.Lock()
	defer poolWatchesMu.Unlock()
	for literal, s := range p.subjects {
		s.waits = slices.DeleteFunc(s.waits, (*atomic.Bool).Load)
		switch {
		case !isTick && s.firstLook.Err() != nil:
		case s.isAsked || len(s.waits) > 0 && !p.isOff:
			s.isAsked, due = false, append(due, s)
		case len(s.waits) == 0:
			delete(p.subjects, literal)
		}
	}
	if len(p.subjects) == 0 {
		delete(poolWatches, p.pool)
	}
	return due, len(p.subjects) > 0
}

func (p *poolWatch) lookAt(due []*subject) {
	conn, errOfPool := connWithoutQueue(p.pool)
	if errOfPool == nil {
		defer conn.Close()
	}
	for _, s := range due {
		err := errOfPool
		if err == nil {
			err = s.look(s.ctx, sqlSender{target: conn})
		}
		p.isOff = err == nil && *s.report.Load() == ""
		s.warnOfFailure(err)
		s.hasLooked()
	}
}

// connWithoutQueue gets a connection even if waiters fill the pool. A higher limit serves none of the queued callers,
// so the new place is ours. The pool then closes the first connection that comes back.
func connWithoutQueue(pool *sql.DB) (*sql.Conn, error) {
	const longestConnect = 3 * time.Second // or another caller has been quicker
	ctx, cancel := context.WithTimeout(context.Background(), longestConnect)
	defer cancel()
	stats := pool.Stats()
	if limit := stats.MaxOpenConnections; limit > 0 && stats.InUse >= limit {
		raised := stats.OpenConnections + 1
		pool.SetMaxOpenConns(raised)
		defer func() {
			if pool.Stats().MaxOpenConnections == raised { // or else the application has changed it
				pool.SetMaxOpenConns(limit)
			}
		}()
	}
	return pool.Conn(ctx)
}
