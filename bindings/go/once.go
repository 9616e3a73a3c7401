// SPDX-License-Identifier: MIT

package holdfast

import (
	"context"
	"fmt"
	"time"
)

// markPatience is how long Once waits for a store that fails to take the mark. The command waits as long.
const markPatience = 30 * time.Second

// Once runs work under the mutex of this name, unless the work has succeeded before, and returns the result of the run
// that succeeded. If another caller is running the work, Once waits for that run. A success leaves a mark in the store,
// with a result of at most 64 KiB. If the result is larger, only the caller that ran the work gets it, and later
// callers get [ErrResultLost].
//
// The context of the work ends with ctx, or at a loss. Work that stops early must return an error, such as ctx.Err(),
// because nil means that the work is complete; see [Interruptible]. Work that fails, panics or loses its lock gets no
// mark, and the next call runs it again. After a loss, the error is [ErrLost], as for [Store.WithLock]. The work must
// not unlock its grant.
//
// If the store is out of reach when the work has succeeded, Once tries to write the mark for up to 30 s, or until the
// lease ends, even after ctx has ended. If no try succeeds, Once returns the result together with an error, and the
// work may run again. The work also runs again if the program dies just before the mark is written. [Transact] with a
// [Key] has no such gap.
//
// Once needs [Keep] or [Every], and returns [ErrInvalid] if it has neither. The other options are those of
// [Store.Lock], and [Request], [Tries], [Interruptible], [Zone], [Offset] and [Period]. Beside the errors of Lock, Once
// can return [ErrMismatch] and [ErrGaveUp].
func (s *Store) Once(ctx context.Context, name string, work func(context.Context, *Grant) ([]byte, error),
	options ...Option) ([]byte, error) {
	req := newRequest("once", []string{name}, options)
	isInterruptible := req.Interruptible
	req.Interruptible = false
	r := s.acquire(ctx, req)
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
	var result []byte
	err := r.grant.run(ctx, func(ctx context.Context, grant *Grant) (err error) {
		result, err = work(ctx, grant)
		if err == nil && isInterruptible {
			return ctx.Err()
		}
		return err
	})
	if err != nil {
		return nil, err
	}
	if err := r.grant.complete(encodeResult(result), markPatience); err != nil {
		return result, fmt.Errorf("%w; the work of %s has run, but may run again", err, quote(name))
	}
	return result, nil
}
