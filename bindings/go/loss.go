// SPDX-License-Identifier: MIT

package holdfast

import (
	"os"
	"slices"
	"strings"
	"time"
)

// commitsAfterLoss reports whether the program has chosen the rule of 0.5.0 for work that watches Lost.
func commitsAfterLoss() bool {
	value := strings.ToLower(strings.TrimSpace(os.Getenv("HOLDFAST_COMMIT_AFTER_LOSS")))
	return slices.Contains([]string{"1", "true", "yes", "on"}, value)
}

// errAfterLoss is the error for work that may have stopped at the loss of its lock.
func errAfterLoss(p plan, workBegan time.Time) error {
	advice := "repeat it, or pass Retries"
	for _, limit := range []time.Duration{duration(p.mutex.Lease), duration(p.mutex.MaxHold)} {
		// A loss is signalled before the limit. Work that has mostly waited for its guard needs no more time.
		if limit > 0 && time.Since(p.lockedAt) >= limit/5*4 && time.Since(workBegan) >= limit/2 {
			advice = "the work has used up its Lease or MaxHold, so give it more time"
		}
	}
	return fail("HF_RETRY", "a lock was lost, and the work may have stopped early, since it watches Lost; "+
		"the transaction was rolled back: %s. If this program's work returns nil only when it is complete, "+
		"set HOLDFAST_COMMIT_AFTER_LOSS=1", advice)
}
