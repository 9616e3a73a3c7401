// SPDX-License-Identifier: MIT

// The agent for the mutex of etcd's client. ../agents.py describes the protocol.
package main

import (
	"bufio"
	"fmt"
	"math/rand"
	"os"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

var selected etcdLib

func must(err error) {
	if err != nil {
		fmt.Println("failed", strings.ReplaceAll(err.Error(), "\n", " "))
		os.Exit(1)
	}
}

func orders(prefix string, threads, ms int) string {
	var (
		workers       sync.WaitGroup
		count, failed atomic.Int64
	)
	began := time.Now()
	for i := 0; i < threads; i++ {
		workers.Add(1)
		go func() {
			defer workers.Done()
			for more := true; more; more = time.Since(began) < time.Duration(ms)*time.Millisecond {
				o := selected.owner(fmt.Sprintf("%s-%d", prefix, count.Add(1)))
				err := o.acquire()
				if err == nil {
					err = o.release()
				}
				if err != nil {
					failed.Add(1)
					fmt.Fprintln(os.Stderr, err)
				}
			}
		}()
	}
	workers.Wait()
	return fmt.Sprintf("ok %d %d %d -1", count.Load()-failed.Load(), time.Since(began).Nanoseconds(), failed.Load())
}

func pickName(names int) int {
	for {
		if index := rand.Intn(names); rand.Intn(index+1) == 0 {
			return index
		}
	}
}

// Each thread keeps its owners, because every further owner of a name on etcd needs a session.
func buy(prefix string, names int, begin, end time.Time) (count int, longestWait time.Duration) {
	owners := make([]*etcdOwner, names)
	for time.Now().Before(end) {
		index := pickName(names)
		if owners[index] == nil {
			owners[index] = selected.owner(fmt.Sprintf("%s-%d", prefix, index))
		}
		asked := time.Now()
		must(owners[index].acquire())
		at := time.Now()
		if wait := at.Sub(asked); wait > longestWait {
			longestWait = wait
		}
		if at.After(begin) && at.Before(end) {
			count++
		}
		time.Sleep(time.Millisecond)
		must(owners[index].release())
	}
	return count, longestWait
}

func sale(prefix string, threads, warmUpMs, ms, names int) string {
	var (
		mutex       sync.Mutex
		workers     sync.WaitGroup
		total       int
		longestWait time.Duration
	)
	begin := time.Now().Add(time.Duration(warmUpMs) * time.Millisecond)
	for i := 0; i < threads; i++ {
		workers.Add(1)
		go func() {
			defer workers.Done()
			count, wait := buy(prefix, names, begin, begin.Add(time.Duration(ms)*time.Millisecond))
			mutex.Lock()
			defer mutex.Unlock()
			total += count
			if wait > longestWait {
				longestWait = wait
			}
		}()
	}
	workers.Wait()
	return fmt.Sprintf("ok %d 0 %d", total, longestWait.Nanoseconds())
}

func execute(command, name string, n [4]int) string {
	switch command {
	case "open":
		version, err := selected.open(name)
		must(err)
		return "ok " + version
	case "orders":
		return orders(name, n[0], n[1])
	case "sale":
		return sale(name, n[0], n[1], n[2], n[3])
	}
	return "failed unknown command " + command
}

func main() {
	scanner := bufio.NewScanner(os.Stdin)
	for scanner.Scan() {
		w := strings.Fields(scanner.Text())
		if len(w) < 2 {
			continue
		}
		var n [4]int
		for i := 0; i < 4 && i+2 < len(w); i++ {
			n[i], _ = strconv.Atoi(w[i+2])
		}
		fmt.Println(execute(w[0], w[1], n))
	}
}
