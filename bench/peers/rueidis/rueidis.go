// SPDX-License-Identifier: MIT

// rueidislock on one server: one key per lock, automatic renewal, and waiters woken by client-side cache invalidation.
package main

import (
	"context"
	"runtime/debug"
	"strings"

	"github.com/redis/rueidis"
	"github.com/redis/rueidis/rueidislock"
)

var libraries = map[string]library{"rueidislock": &lib{}}

type lib struct{ locker rueidislock.Locker }
type lockOwner struct {
	lib    *lib
	name   string
	cancel context.CancelFunc
}

func (l *lib) open(url string) (string, error) {
	locker, err := rueidislock.NewLocker(rueidislock.LockerOption{
		ClientOption: rueidis.ClientOption{InitAddress: []string{strings.TrimPrefix(url, "redis://")}},
		KeyMajority:  1,
	})
	l.locker = locker
	info, _ := debug.ReadBuildInfo()
	for _, module := range info.Deps {
		if module.Path == "github.com/redis/rueidis" {
			return module.Version, err
		}
	}
	return "?", err
}

func (l *lib) owner(name string) owner { return &lockOwner{lib: l, name: name} }

func (o *lockOwner) acquire() (err error) {
	_, o.cancel, err = o.lib.locker.WithContext(context.Background(), o.name)
	return err
}

func (o *lockOwner) release() error {
	o.cancel()
	return nil
}
