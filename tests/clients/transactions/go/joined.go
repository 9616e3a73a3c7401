// SPDX-License-Identifier: MIT

package main

import (
	"context"

	"holdfast"
)

// joined locks, and then uses Guard and OnceIn in a transaction that the application begins and commits.
func (w worker[T]) joined(ctx context.Context, c call) (result string, err error) {
	var grant *holdfast.Grant
	if len(c.names) > 0 {
		grant, err = w.store.LockAll(ctx, c.names, append(c.lockOptions, c.wait...)...)
		if err != nil {
			return "", err
		}
		defer func() {
			if lost := grant.Unlock(); err == nil {
				err = lost
			}
		}()
	}
	err = w.library.inTransaction(ctx, func(tx T) error {
		if err := w.peekAndGuard(ctx, tx, c, grant); err != nil {
			return err
		}
		result, err = w.workOnce(ctx, tx, c)
		return err
	})
	return result, err
}

func (w worker[T]) peekAndGuard(ctx context.Context, tx T, c call, grant *holdfast.Grant) error {
	for _, id := range c.peeks {
		if _, err := w.library.read(ctx, tx, id); err != nil {
			return err
		}
	}
	if grant == nil {
		return nil
	}
	return grant.Guard(ctx, w.library.adaptTx(tx))
}

// workOnce runs the work, under OnceIn if the call has a key.
func (w worker[T]) workOnce(ctx context.Context, tx T, c call) (string, error) {
	work := func() (string, error) {
		return w.work(ctx, tx, c, func() error {
			_, err := w.joined(ctx, call{names: c.names, key: c.key, wait: c.wait})
			return err
		})
	}
	if c.key == nil {
		return work()
	}
	result, err := holdfast.OnceIn(ctx, w.library.adaptTx(tx), *c.key, func() ([]byte, error) {
		text, err := work()
		return []byte(text), err
	}, append(c.markOptions, c.wait...)...)
	return string(result), err
}
