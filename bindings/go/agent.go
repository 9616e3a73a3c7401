// SPDX-License-Identifier: MIT

package holdfast

import (
	"bufio"
	"encoding/json"
	"io"
	"os"
	"os/exec"
	"runtime"
	"sync"
	"time"
)

const (
	helloPatience = time.Minute
	leastPatience = 10 * time.Second
	pipeBytes     = 4096
)

// An agent is one process of "holdfast serve". docs/protocol.md has the rules that its comments cite.
type agent struct {
	cmd      *exec.Cmd
	stdin    io.WriteCloser
	ready    chan struct{} // closed once helloErr is set
	helloErr error
	unsent   chan struct{} // wakes the writer

	mu         sync.Mutex
	err        error // why it has ended
	lastID     int64
	answeredID int64 // the agent has read all up to this request
	output     []byte
	calls      map[int64]func(reply) // they run under mu
	grants     map[int64]*Grant
	pin        *os.File
	watchdog   time.Duration
	timer      *time.Timer
	due        time.Time     // of the next tick; zero: none
	silence    time.Duration // the ticks since the unanswered ping; a pause of this process counts as one
	pinging    bool
}

func startAgent(cmd *exec.Cmd, hello request) (*agent, error) {
	stdin, err := cmd.StdinPipe()
	if err != nil {
		return nil, err
	}
	stdout, err := cmd.StdoutPipe()
	if err != nil {
		return nil, err
	}
	if err := cmd.Start(); err != nil {
		return nil, err
	}
	a := &agent{cmd: cmd, stdin: stdin, ready: make(chan struct{}), unsent: make(chan struct{}, 1),
		watchdog: helloPatience, calls: map[int64]func(reply){}, grants: map[int64]*Grant{}}
	a.mu.Lock()
	defer a.mu.Unlock()
	a.timer = time.AfterFunc(helloPatience, a.tick)
	a.send(hello, a.greeted)
	go a.write()
	go a.read(stdout)
	return a, nil
}

func (a *agent) greeted(r reply) {
	defer close(a.ready)
	if r.err == nil && r.Pin != "" {
		if a.pin, r.err = os.OpenFile(r.Pin, os.O_RDWR, 0); r.err != nil { // rule 7
			r.err = fail("HF_EREFUSED", "SQLite needs an agent that shares this program's files: %w", r.err)
		}
	}
	a.watchdog, a.helloErr = duration(r.Watchdog), r.err
	if r.err != nil {
		a.end(r.err)
	}
}

// send runs under mu, and never blocks (rule 9). It returns the request's id.
func (a *agent) send(req request, done func(reply)) int64 {
	if a.err != nil {
		done(reply{err: a.err})
		return 0
	}
	a.lastID++
	req.ID = a.lastID
	line, _ := json.Marshal(&req) // it has no value that could fail
	a.output = append(append(a.output, line...), '\n')
	a.calls[req.ID] = done
	a.tickWithin(a.watchdog / 10)
	a.flush()
	return req.ID
}

// flush saves the switch to the writer if the output surely fits into the pipe.
func (a *agent) flush() {
	if a.answeredID == a.lastID-1 && len(a.output) <= pipeBytes {
		_, _ = a.stdin.Write(a.output) // the reader reports an agent that has ended
		a.output = a.output[:0]
		return
	}
	select {
	case a.unsent <- struct{}{}:
	default:
	}
}

func (a *agent) write() {
	defer a.stdin.Close()
	var lines []byte
	for range a.unsent {
		runtime.Gosched() // other callers may add their requests to this write
		a.mu.Lock()
		lines, a.output = a.output, lines[:0]
		a.mu.Unlock()
		if _, err := a.stdin.Write(lines); err != nil {
			return
		}
	}
}

func (a *agent) read(stdout io.Reader) {
	lines := bufio.NewScanner(stdout)
	lines.Buffer(make([]byte, 64<<10), 1<<30)
	for lines.Scan() {
		r, err := parseReply(lines.Bytes())
		if err != nil {
			break
		}
		a.receive(r)
	}
	a.mu.Lock()
	a.end(fail("HF_EAGENT", "the agent %s has ended, or is no 'holdfast serve'; see standard error", a.cmd.Path))
	a.mu.Unlock()
	_ = a.cmd.Wait()
}

func (a *agent) receive(r reply) {
	if r.Status != "HF_OK" {
		r.err = fail(r.Status, "%s", r.Text)
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	a.answeredID = max(a.answeredID, r.ID)
	if done := a.calls[r.ID]; done != nil {
		delete(a.calls, r.ID)
		done(r)
	} else if g := a.grants[r.Lost]; g != nil {
		g.end(ErrLost)
	}
}

// end runs under mu. The grants last until their deadlines, and so must the pin.
func (a *agent) end(err error) {
	if a.err != nil {
		return
	}
	a.err = err
	close(a.unsent)
	for id, done := range a.calls {
		delete(a.calls, id)
		done(reply{err: err})
	}
	if pin := a.pin; pin != nil {
		time.AfterFunc(a.watchdog, func() { pin.Close() })
	}
}

func (a *agent) hasEnded() bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.err != nil
}

func (a *agent) close() {
	a.mu.Lock()
	defer a.mu.Unlock()
	for _, g := range a.grants {
		g.end(ErrLost)
	}
	a.end(ErrClosed)
}

func (a *agent) tickWithin(d time.Duration) {
	if due := time.Now().Add(d); a.due.IsZero() || due.Before(a.due) {
		a.due = due
		a.timer.Reset(d)
	}
}

// tick signals losses (rule 8), pings (rule 4), and kills an agent that hangs.
func (a *agent) tick() {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.due = time.Time{}
	next := a.watchdog / 10
	for _, g := range a.grants {
		next = min(next, g.untilTick())
	}
	if len(a.grants)+len(a.calls) == 0 {
		return
	}
	a.tickWithin(next)
	if !a.pinging {
		a.ping()
	} else if a.silence += next; a.silence > max(a.watchdog, leastPatience) {
		_ = a.cmd.Process.Kill()
		a.end(fail("HF_EAGENT", "the agent %s does not answer", a.cmd.Path))
	}
}

func (a *agent) ping() {
	asked := now()
	a.pinging, a.silence = true, 0
	a.send(request{Op: "ping"}, func(r reply) {
		a.pinging = false
		for _, pair := range r.Grants {
			if g := a.grants[pair[0]]; g != nil {
				g.asked, g.valid = asked, duration(float64(pair[1]))
			}
		}
	})
}
