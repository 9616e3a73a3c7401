// SPDX-License-Identifier: MIT

package main

import (
	"context"
	"runtime/debug"
	"strings"
	"sync"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"
)

var forever = context.Background()

func version(path string) string {
	info, _ := debug.ReadBuildInfo()
	for _, module := range info.Deps {
		if module.Path == path {
			return module.Version
		}
	}
	return "?"
}

// A session can own a name only once, so the nth owner of a name uses the nth session.
type etcdLib struct {
	client   *clientv3.Client
	mutex    sync.Mutex
	sessions []*concurrency.Session
	owners   map[string]int
}
type etcdOwner struct {
	mutex *concurrency.Mutex
	err   error
}

func (l *etcdLib) open(url string) (string, error) {
	address, _, _ := strings.Cut(strings.TrimPrefix(url, "etcd://"), "/")
	client, err := clientv3.New(clientv3.Config{Endpoints: []string{address}, DialTimeout: 5 * time.Second})
	l.client = client
	l.owners = map[string]int{}
	return version("go.etcd.io/etcd/client/v3"), err
}

func (l *etcdLib) owner(name string) *etcdOwner {
	l.mutex.Lock()
	defer l.mutex.Unlock()
	if l.owners[name] == len(l.sessions) {
		session, err := concurrency.NewSession(l.client, concurrency.WithTTL(30))
		if err != nil {
			return &etcdOwner{err: err}
		}
		l.sessions = append(l.sessions, session)
	}
	session := l.sessions[l.owners[name]]
	l.owners[name]++
	return &etcdOwner{mutex: concurrency.NewMutex(session, "/"+name)}
}

func (o *etcdOwner) acquire() error {
	if o.err != nil {
		return o.err
	}
	return o.mutex.Lock(forever)
}

func (o *etcdOwner) release() error { return o.mutex.Unlock(forever) }
