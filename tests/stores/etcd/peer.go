// SPDX-License-Identifier: MIT

// Go's concurrency.Mutex, for the interoperability test.
//
//	peer ADDRESS NAME    takes turns as interop.c describes, until the file "stop" exists
package main

import (
	"context"
	"fmt"
	"log"
	"os"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"
)

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func must[T any](value T, err error) T {
	check(err)
	return value
}

func turns(mutex *concurrency.Mutex) {
	journal := must(os.OpenFile("turns", os.O_WRONLY|os.O_APPEND, 0))
	counter := must(os.OpenFile("counter", os.O_WRONLY, 0))
	for stopped := false; !stopped; {
		var count int
		check(mutex.Lock(context.Background()))
		must(fmt.Fprintln(journal, "in 2", mutex.Header().Revision))
		must(fmt.Sscan(string(must(os.ReadFile("counter"))), &count))
		must(counter.WriteAt([]byte(fmt.Sprintln(count+1)), 0))
		must(fmt.Fprintln(journal, "out 2", mutex.Header().Revision))
		check(mutex.Unlock(context.Background()))
		_, err := os.Stat("stop")
		stopped = err == nil
	}
}

func main() {
	client := must(clientv3.New(clientv3.Config{Endpoints: os.Args[1:2]}))
	turns(concurrency.NewMutex(must(concurrency.NewSession(client)), os.Args[2]))
}
