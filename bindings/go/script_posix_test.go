// SPDX-License-Identifier: MIT

//go:build !windows

package holdfast

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"testing"
	"time"
)

// The times of a script are hours, so that no timer fires by itself. A test moves a grant's time, and calls tick.
const (
	scriptedHello = `"status":"HF_OK","features":["request_sha256"],"watchdog":36e6`
	granted       = `"status":"HF_OK","valid":36e6,"margin":36e5`
	grantedLate   = `"status":"HF_OK","valid":144e5,"margin":36e5`
	answerOK      = `"status":"HF_OK"`
	answerLost    = `"status":"HF_LOST"`
)

// A script lets a test play the agent, for the replies and delays that a real one gives only by chance.
type script struct {
	*Store
	t        *testing.T
	requests chan request
	replies  chan *os.File // has the pipe of the present agent
}

// newScript makes the test parallel. The store's first call starts the agent.
func newScript(t *testing.T) *script {
	t.Parallel()
	s := &script{must(Open(ctx, "memory:", Lazy())), t, make(chan request), make(chan *os.File, 1)}
	s.launch = s.startRelay
	return s
}

func connectedScript(t *testing.T) *script {
	s := newScript(t)
	connected := inBackground(t, func() error { return errOf(s.liveAgent(ctx)) })
	s.answer("hello", scriptedHello)
	expect(t, connected(), nil)
	return s
}

// startRelay starts a process that only passes the lines between the client and the test.
func (s *script) startRelay() (*agent, error) {
	requests, relayed, _ := os.Pipe()
	relaying, replies, _ := os.Pipe()
	defer relayed.Close()
	defer relaying.Close()
	cmd := exec.Command("sh", "-c", "cat <&3 & exec cat >&4")
	cmd.ExtraFiles = []*os.File{relaying, relayed}
	a := must(startAgent(cmd, request{Op: "hello"}, s.meter))
	a.timer.Stop()
	s.replies <- replies
	s.t.Cleanup(func() {
		replies.Close()
		requests.Close()
	})
	go s.readRequests(json.NewDecoder(requests))
	return a, nil
}

func (s *script) readRequests(decoder *json.Decoder) {
	for req := (request{}); decoder.Decode(&req) == nil; req = (request{}) {
		s.requests <- req
	}
}

func (s *script) next(op string) request {
	s.t.Helper()
	req := receive(s.t, s.requests)
	if req.Op != op {
		s.t.Fatalf("got the request %+v, want %s", req, op)
	}
	return req
}

func (s *script) say(format string, args ...any) {
	replies := receive(s.t, s.replies)
	must(fmt.Fprintf(replies, format+"\n", args...))
	s.replies <- replies
}

func (s *script) reply(req request, members string) { s.say(`{"id":%d,%s}`, req.ID, members) }

func (s *script) answer(op, members string) request {
	s.t.Helper()
	req := s.next(op)
	s.reply(req, members)
	return req
}

func (s *script) die() { receive(s.t, s.replies).Close() }

// sync fails if the client has sent a further request. It returns when the client has taken all replies so far.
func (s *script) sync() {
	s.t.Helper()
	replies := s.agent.ask(request{Op: "sync"})
	s.answer("sync", answerOK)
	receive(s.t, replies)
}

// beginLock returns a function that waits for the call's outcome.
func (s *script) beginLock(ctx context.Context, options ...Option) func() (*Grant, error) {
	var grant *Grant
	wait := inBackground(s.t, func() (err error) {
		grant, err = s.Lock(ctx, "a", options...)
		return err
	})
	return func() (*Grant, error) {
		err := wait()
		return grant, err
	}
}

func (s *script) newGrant() *Grant {
	s.t.Helper()
	locked := s.beginLock(ctx)
	s.answer("mutex", granted)
	return must(locked())
}

// age makes the grant's promise older.
func age(g *Grant, d time.Duration) {
	g.agent.mu.Lock()
	defer g.agent.mu.Unlock()
	g.asked.monotonic = g.asked.monotonic.Add(-d)
}

func pong(id int64, valid time.Duration) string {
	return fmt.Sprintf(`"status":"HF_OK","grants":[[%d,%d],[999,1]]`, id, valid.Milliseconds())
}

// expectAbout allows for the time that the test itself has taken.
func expectAbout(t *testing.T, got, want time.Duration) {
	t.Helper()
	if got > want || got < want-patience {
		t.Fatalf("got %v, want just under %v", got, want)
	}
}
