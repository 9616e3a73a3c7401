// SPDX-License-Identifier: MIT

package holdfast

import (
	"database/sql"
	"log/slog"
	"regexp"
	"sync"
	"time"
)

// missingRoutine also has MySQL's words, because the error of an application's own adapter may have no code.
var missingRoutine = regexp.MustCompile(`(?i:error) (1305|1370)\b|holdfast_\w+ does not exist|execute command denied`)

// isMissingRoutine reports whether MySQL lacks the routine that was called, or the account may not call it.
func isMissingRoutine(err error) bool {
	return err != nil && missingRoutine.MatchString(codeAndText(err))
}

var warnOfOutdated = sync.OnceFunc(func() {
	slog.Warn("holdfast: holdfast_begin is missing or not granted, so Transact can neither confirm its commits nor " +
		"write to protected tables; call InstallGuards, and grant the rights that docs/guards.md lists")
})

// outdatedPools has each *sql.DB that could not call holdfast_begin within the last minute.
var outdatedPools sync.Map

func isOutdated(pool *sql.DB) bool {
	_, isNoted := outdatedPools.Load(pool)
	return isNoted
}

func noteOutdated(pool *sql.DB) {
	outdatedPools.Store(pool, true)
	time.AfterFunc(time.Minute, func() { outdatedPools.Delete(pool) })
}

// forgetOutdated forgets all pools, because a schema is often installed through a pool with more rights.
func forgetOutdated() {
	outdatedPools.Range(func(pool, _ any) bool {
		outdatedPools.Delete(pool)
		return true
	})
}
