// SPDX-License-Identifier: MIT

// Holdfast's Go client, for ../go/agent.go.
package main

import (
	"context"

	"holdfast"
)

var libraries = map[string]library{"holdfast": &lib{}, "floor": &floor{}}

type lib struct{ store *holdfast.Store }
type lockOwner struct {
	store *holdfast.Store
	name  string
	grant *holdfast.Grant
}

func (l *lib) open(url string) (version string, err error) {
	l.store, err = holdfast.Open(context.Background(), url)
	return "-", err
}

func (l *lib) owner(name string) owner { return &lockOwner{store: l.store, name: name} }

func (o *lockOwner) acquire() (err error) {
	o.grant, err = o.store.Lock(context.Background(), o.name)
	return err
}

func (o *lockOwner) release() error { return o.grant.Unlock() }
