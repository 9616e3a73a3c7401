// SPDX-License-Identifier: MIT

package main

import (
	"context"

	"holdfast"
)

// lock runs work under transaction locks.
func (w worker[T]) lock(ctx context.Context, tx T, c call, names []string, work func() error) error {
	options := c.wait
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
