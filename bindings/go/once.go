// SPDX-License-Identifier: MIT

package holdfast

import (
	"context"
	"encoding/hex"
	"fmt"
)

// Once runs work, unless it has succeeded before, and returns the result of the run that succeeded. It waits for a
// run in progress. The context of work ends with ctx, or at a loss. A result has at most 64 KiB.
//
// Work runs again if its process dies just before the store knows of its success. [OnceIn] has no such gap.
func (s *Store) Once(ctx context.Context, name string, work func(context.Context, *Grant) ([]byte, error),
	options ...Option) ([]byte, error) {
	r := s.acquire(ctx, newRequest("once", []string{name}, options))
	if r.Status == "HF_DONE" {
		stored, err := r.storedResult()
		if err != nil {
			return nil, err
		}
		return decodeResult(stored)
	}
	if r.err != nil {
		return nil, r.err
	}
	defer r.grant.Unlock()
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	defer context.AfterFunc(r.grant.ctx, func() { cancel(context.Cause(r.grant.ctx)) })()
	result, err := work(ctx, r.grant)
	if err != nil {
		return nil, err
	}
	stored := fitIntoStore(encodeResult(result))
	if err := <-r.grant.release(pointer(hex.EncodeToString(stored))); err != nil {
		return result, fmt.Errorf("%w; the work of %q has run, but may run again", err, name)
	}
	return result, nil
}
