// SPDX-License-Identifier: MIT

package holdfast

import (
	"context"
	"fmt"
	"time"
)

// An Info says which store is in use.
type Info struct {
	URL    string // without a password
	Shared bool   // whether the store excludes other machines, which SQLite and "memory:" do not
}

// Info returns which store [Open] has connected to, which is useful after an empty URL. It sends no request.
//
// A [Lazy] store that has never connected does not know yet. Info then tries once to connect, and returns the error of
// that attempt if it fails.
func (s *Store) Info() (Info, error) {
	if s.greeting.Load() == nil {
		if _, err := s.liveAgent(context.Background()); err != nil {
			return Info{}, err
		}
	}
	greeting := s.greeting.Load()
	return Info{URL: greeting.URL, Shared: greeting.Shared != 0}, nil
}

// String returns the store's URL without a password, for a log. A [Lazy] store shows its URL once it has connected.
func (s *Store) String() string {
	greeting := s.greeting.Load()
	if greeting == nil {
		return "holdfast store"
	}
	return "holdfast store " + greeting.URL
}

// A Holder is the owner of a grant, as the store knows it. What the store does not know is the zero value. Another
// process has written the strings, so escape them before you display them.
type Holder struct {
	Mode    string // "exclusive", "shared" for a reader, or "counted" for a semaphore
	Host    string
	Program string
	PID     int           // of that program
	Note    string        // see [Note]
	Since   time.Time     // when the holder asked for the lock, by its own clock
	Left    time.Duration // the rest of the lease, unless it is renewed
	Weight  int           // the permits of a semaphore
	Fence   int64
}

// Holders asks the store who holds a name, and how many wait for it. A free name has no holders. The answer may be out
// of date when it arrives, so use it for a status page or a health check, and never in place of a lock.
//
// It makes one attempt, and returns a failure such as [ErrUnreachable] if the store does not answer.
func (s *Store) Holders(ctx context.Context, name string) (holders []Holder, waiters int, err error) {
	if err := checkNames([]string{name}); err != nil {
		return nil, 0, err
	}
	a, err := s.liveAgent(ctx)
	if err != nil {
		return nil, 0, err
	}
	select {
	case r := <-a.ask(request{Op: "holders", Names: []string{name}}):
		for _, each := range r.Holders {
			holders = append(holders, each.holder())
		}
		return holders, r.Waiters, r.err
	case <-ctx.Done():
		return nil, 0, errNoAnswer(ctx, fmt.Sprintf("list the holders of %q", name))
	}
}

// A holderReply is a Holder as the agent sends it. Times are in milliseconds.
type holderReply struct {
	Mode    string  `json:"mode"`
	Host    string  `json:"host"`
	Program string  `json:"program"`
	PID     int     `json:"pid"`
	Note    string  `json:"note"`
	Since   int64   `json:"since"`
	Left    float64 `json:"left"`
	Weight  int     `json:"weight"`
	Fence   int64   `json:"fence,string"`
}

func (r holderReply) holder() Holder {
	h := Holder{
		Mode: r.Mode, Host: r.Host, Program: r.Program, PID: r.PID, Note: r.Note,
		Left: duration(r.Left), Weight: r.Weight, Fence: r.Fence,
	}
	if r.Since != 0 {
		h.Since = time.UnixMilli(r.Since)
	}
	return h
}
