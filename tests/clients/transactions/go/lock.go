// SPDX-License-Identifier: MIT

package main

import (
	"context"
	"strings"

	"holdfast"
)

// lock runs work under transaction locks.
func (w worker[T]) lock(ctx context.Context, tx T, c call, all []string, work func() error) error {
	options := c.wait
	var names []string
	for _, name := range all {
		if shared, isShared := strings.CutPrefix(name, "~"); isShared {
			options = append(options, sharedOption(shared))
		} else {
			names = append(names, name)
		}
	}
	if c.hasSpare {
		switch l := any(w.library).(type) {
		case sqlLibrary:
			options = append(options, holdfast.TakeOverThrough(l.db))
		case sqlxLibrary:
			options = append(options, holdfast.TakeOverThrough(l.db.DB))
		}
	}
	return holdfast.LockIn(ctx, w.library.adaptTx(tx), names, work, options...)
}
