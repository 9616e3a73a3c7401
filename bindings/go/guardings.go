// SPDX-License-Identifier: MIT

package holdfast

import (
	"context"
	"strings"
	"sync"
)

// A guarding is the last transaction on MySQL in which a grant has guarded a name.
type guarding struct {
	stamp    string
	identity any
}

var guardings sync.Map // by the name's digest, while the grant lasts

// noteGuard lets a LockIn in this transaction show the stamp to the routine, which would otherwise make it stale.
func (tx Tx) noteGuard(g *Grant, stamp string) {
	digest := strings.Split(stamp, "-")[1]
	if last, ok := guardings.Swap(digest, guarding{stamp, tx.identity}); ok && last.(guarding).stamp == stamp {
		return
	}
	context.AfterFunc(g.ctx, func() {
		if last, ok := guardings.Load(digest); ok && last.(guarding).stamp == stamp {
			guardings.CompareAndDelete(digest, last)
		}
	})
}

// guardedStamps returns the stamps that this transaction has guarded for the names of these digests.
func (tx Tx) guardedStamps(digests []string) (stamps []string) {
	for _, digest := range digests {
		if last, ok := guardings.Load(digest); ok && last.(guarding).identity == tx.identity {
			stamps = append(stamps, last.(guarding).stamp)
		}
	}
	return stamps
}
