// SPDX-License-Identifier: MIT

// The floor of a client: it passes each call to the agent, and follows none of the protocol's safety rules.
package main

import (
	"bufio"
	"bytes"
	"fmt"
	"io"
	"os"
	"os/exec"
	"runtime"
	"strconv"
	"sync"
)

type floor struct {
	mu     sync.Mutex
	lastID int
	output []byte
	unsent chan struct{}
	calls  map[int]chan bool
}

type floorOwner struct {
	*floor
	name    string
	grant   int
	replies chan bool
}

func (f *floor) open(url string) (string, error) {
	cmd := exec.Command(os.Getenv("HOLDFAST_AGENT"), "serve")
	stdin, _ := cmd.StdinPipe()
	stdout, _ := cmd.StdoutPipe()
	if err := cmd.Start(); err != nil {
		return "", err
	}
	f.unsent, f.calls = make(chan struct{}, 1), map[int]chan bool{}
	go f.write(stdin)
	go f.read(bufio.NewScanner(stdout))
	_, err := f.call(fmt.Sprintf(`"op":"hello","version":1,"pid":%d,"url":%q`, os.Getpid(), url), make(chan bool, 1))
	return "-", err
}

func (f *floor) write(stdin io.Writer) {
	var lines []byte
	for range f.unsent {
		runtime.Gosched()
		f.mu.Lock()
		lines, f.output = f.output, lines[:0]
		f.mu.Unlock()
		_, err := stdin.Write(lines)
		must(err)
	}
}

func (f *floor) read(lines *bufio.Scanner) {
	for lines.Scan() {
		digits, rest, _ := bytes.Cut(lines.Bytes()[len(`{"id":`):], []byte(","))
		id, _ := strconv.Atoi(string(digits))
		f.mu.Lock()
		f.calls[id] <- bytes.HasPrefix(rest, []byte(`"status":"HF_OK"`))
		delete(f.calls, id)
		f.mu.Unlock()
	}
}

func (f *floor) call(members string, replies chan bool) (id int, err error) {
	f.mu.Lock()
	f.lastID++
	id, f.calls[f.lastID] = f.lastID, replies
	f.output = append(f.output, `{"id":`+strconv.Itoa(id)+","+members+"}\n"...)
	f.mu.Unlock()
	select {
	case f.unsent <- struct{}{}:
	default:
	}
	if !<-replies {
		err = fmt.Errorf("the agent has refused %s", members)
	}
	return id, err
}

func (f *floor) owner(name string) owner {
	return &floorOwner{floor: f, name: name, replies: make(chan bool, 1)}
}

func (o *floorOwner) acquire() (err error) {
	o.grant, err = o.call(`"op":"mutex","names":["`+o.name+`"]`, o.replies)
	return err
}

func (o *floorOwner) release() error {
	_, err := o.call(`"op":"release","of":`+strconv.Itoa(o.grant), o.replies)
	return err
}
