// SPDX-License-Identifier: MIT

package holdfast

import (
	"bytes"
	"encoding/json"
	"errors"
	"io"
	"os"
	"os/exec"
	"slices"
	"sync"
	"time"
)

const helloPatience = time.Minute

// pipeRoom is how many bytes an empty pipe takes without blocking, on any system.
const pipeRoom = 512

// newestFeature is the last one that agents have gained, so an agent with it has all.
const newestFeature = "request_sha256"

var errAgentTooOld = errors.New("too old; install the command holdfast of this client's release")

// An agent is one process of "holdfast serve", which cli/serve/protocol.md describes. It has a goroutine that
// writes the requests, one that reads the replies, and the timer of heartbeat.go. None of them runs the application's
// code.
type agent struct {
	path    string
	meter   *meter // of its store
	process *os.Process
	stdin   io.WriteCloser
	unsent  chan struct{} // wakes the writer
	stdout  *replyPipe

	ready    chan struct{} // closed once greeting is set
	greeting reply
	exited   chan struct{} // closed once the process is reaped, and exitErr is set
	exitErr  error

	mu       sync.Mutex
	err      error // why the connection has ended
	lastID   int64
	output   bytes.Buffer
	calls    map[int64]func(reply) // they run under mu
	grants   map[int64]*Grant      // those that are neither lost nor released
	held     int                   // the grants that are not released, including the lost ones
	pin      *os.File
	watchdog time.Duration
	heartbeat

	stats      agentStats      // the last answer
	openScrape <-chan struct{} // nil unless a scrape's request is unanswered
}

func startAgent(cmd *exec.Cmd, hello request, m *meter) (*agent, error) {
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
	a := &agent{
		path:     cmd.Path,
		meter:    m,
		process:  cmd.Process,
		stdin:    stdin,
		unsent:   make(chan struct{}, 1),
		ready:    make(chan struct{}),
		exited:   make(chan struct{}),
		calls:    map[int64]func(reply){},
		grants:   map[int64]*Grant{},
		watchdog: helloPatience,
	}
	a.stdout = &replyPipe{file: stdout.(*os.File), receive: a.receive, end: a.endReplies}
	a.greet(hello)
	go a.write()
	go func() {
		a.stdout.readAll()
		a.exitErr = cmd.Wait()
		a.reportExit(cmd.ProcessState.String())
		close(a.exited)
	}()
	return a, nil
}

// greet asks the agent to open the store. If that fails, or if either is not as required, the connection ends.
func (a *agent) greet(hello request) {
	mustBeShared := hello.RequireShared
	hello.RequireShared = false
	a.mu.Lock()
	defer a.mu.Unlock()
	a.timer = time.AfterFunc(helloPatience, a.tick)
	a.send(hello, func(r reply) {
		if (r.err == nil || isOutage(r.err)) && !slices.Contains(r.Features, newestFeature) {
			r.err = fail("HF_EAGENT", "the agent %s is %w", a.path, errAgentTooOld)
		}
		if r.err == nil && mustBeShared && r.Shared == 0 {
			r.err = fail("HF_EUNSUPPORTED", "the store %s excludes no other machine, but a shared store is required; "+
				"name a server in the URL or in HOLDFAST_STORE", r.URL)
		}
		if r.err == nil && r.Pin != "" {
			a.pin, r.err = openPin(r.Pin)
		}
		if r.err != nil {
			a.end(r.err)
		}
		a.watchdog, a.greeting = duration(r.Watchdog), r
		a.reportGreeting()
		close(a.ready)
	})
}

// openPin opens the FIFO by which SQLite sees that a holder lives. Without it, SQLite would free the locks of a killed
// agent at once, while this program still works under them.
func openPin(path string) (*os.File, error) {
	pin, err := os.OpenFile(path, os.O_RDWR, 0)
	if err != nil {
		return nil, fail("HF_EREFUSED", "SQLite needs an agent that shares this program's files: %w", err)
	}
	return pin, nil
}

// send runs under mu, and returns the request's id. It calls done exactly once.
func (a *agent) send(req request, done func(reply)) int64 {
	if a.err != nil {
		done(reply{err: a.err})
		return 0
	}
	a.lastID++
	req.ID = a.lastID
	a.transmit(req)
	a.calls[req.ID] = done
	a.tickWithin(a.watchdog / 10)
	return req.ID
}

// transmit runs under mu. It leaves the line to the writer, because the pipe to a stopped agent fills. But if the agent
// has answered every request, the pipe is empty, and the writer need not be woken.
func (a *agent) transmit(req request) {
	_ = json.NewEncoder(&a.output).Encode(&req) // it has no value that could fail
	if len(a.calls) == 0 && a.output.Len() <= pipeRoom {
		_, _ = a.output.WriteTo(a.stdin) // the reader reports an agent that has ended
		return
	}
	select {
	case a.unsent <- struct{}{}:
	default:
	}
}

// ask sends a request, and returns the channel that gets its reply.
func (a *agent) ask(req request) <-chan reply {
	replies := make(chan reply, 1)
	a.mu.Lock()
	defer a.mu.Unlock()
	a.send(req, func(r reply) { replies <- r })
	return replies
}

func (a *agent) write() {
	defer a.stdin.Close()
	var lines bytes.Buffer
	for range a.unsent {
		a.mu.Lock()
		lines, a.output = a.output, lines
		a.mu.Unlock()
		if _, err := lines.WriteTo(a.stdin); err != nil {
			return // the reader reports an agent that has ended
		}
	}
}

func (a *agent) endReplies() {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.end(fail("HF_EAGENT", "the agent %s has ended, or is no 'holdfast serve'; see standard error", a.path))
}

func (a *agent) receive(r reply) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if r.stats != nil {
		a.takeStats(*r.stats)
	}
	if done := a.calls[r.ID]; done != nil {
		delete(a.calls, r.ID)
		done(r)
	} else if g := a.grants[r.Lost]; g != nil {
		g.end(ErrLost)
	}
}

// end runs under mu. It fails all calls, and ends the agent's input, upon which the agent exits as soon as it holds
// nothing. The grants last until their deadlines, and so must the pin.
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
