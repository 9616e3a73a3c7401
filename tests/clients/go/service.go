// SPDX-License-Identifier: MIT

package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log"
	"os/signal"
	"sync"
	"syscall"
	"time"

	"holdfast"
)

// A service leads, waits for a lock that stays busy, and does one job after the other. It is written as
// docs/guide/go.md teaches, and the tests run it as the first process of a container:
//
//	worker service STORE_URL PREFIX LOG
type service struct {
	store   *holdfast.Store
	prefix  string
	journal io.Writer
}

func runService(url, prefix string, journal io.Writer) error {
	signalled, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM, syscall.SIGINT)
	defer stop()
	store, err := holdfast.Open(signalled, url)
	if err != nil {
		return err
	}
	s := service{store, prefix, journal}

	// The tasks do not get the signal's context, so a job that is running can finish. Shutdown ends their waits.
	tasks := []func(context.Context) error{s.waitInVain, s.waitInVain, s.waitInVain, s.doJobs, s.lead}
	var running sync.WaitGroup
	for _, task := range tasks {
		running.Add(1)
		go func(task func(context.Context) error) {
			defer running.Done()
			if err := task(context.Background()); err != nil && !errors.Is(err, holdfast.ErrClosed) {
				log.Fatal(err)
			}
		}(task)
	}

	<-signalled.Done()
	ctx, cancel := context.WithTimeout(context.Background(), 20*time.Second)
	defer cancel()
	if err := store.Shutdown(ctx); err != nil {
		return err
	}
	running.Wait()
	return nil
}

func (s service) lead(ctx context.Context) error {
	return s.store.Lead(ctx, s.prefix+"-leader", func(ctx context.Context, _ *holdfast.Grant) error {
		fmt.Println("ready")
		<-ctx.Done()
		return ctx.Err()
	})
}

func (s service) waitInVain(ctx context.Context) error {
	return s.store.WithLock(ctx, s.prefix+"-busy", func(context.Context, *holdfast.Grant) error { return nil })
}

func (s service) doJobs(ctx context.Context) error {
	for number := 1; ; number++ {
		name := fmt.Sprintf("%s-job-%d", s.prefix, number)
		_, err := s.store.Once(ctx, name, func(ctx context.Context, _ *holdfast.Grant) ([]byte, error) {
			return nil, s.doJob(ctx, number)
		}, holdfast.Keep(time.Hour))
		if err != nil {
			return err
		}
	}
}

func (s service) doJob(ctx context.Context, number int) error {
	if _, err := fmt.Fprintln(s.journal, "begin", number); err != nil {
		return err
	}
	for step := 0; step < 10; step++ {
		if ctx.Err() != nil {
			return ctx.Err()
		}
		time.Sleep(3 * time.Millisecond)
	}
	_, err := fmt.Fprintln(s.journal, "end", number)
	return err
}
