// SPDX-License-Identifier: MIT

package holdfast

import (
	"database/sql"
	"log/slog"
	"regexp"
	"strings"
	"sync"
	"time"
)

// missingRoutine also has MySQL's words, because the error of an application's own adapter may have no code.
var missingRoutine = regexp.MustCompile(`(?i:error) (1305|1370)\b|holdfast_\w+ does not exist|execute command denied`)

// isMissingRoutine reports whether MySQL lacks the routine that was called, or the account may not call it. A missing
// savepoint has the same number.
func isMissingRoutine(err error) bool {
	return err != nil && missingRoutine.MatchString(codeOrText(err)) && !strings.Contains(err.Error(), "SAVEPOINT ")
}

var warnOfOutdated = sync.OnceFunc(func() {
	slog.Warn("holdfast: holdfast_begin is missing or not granted, so Transact can neither confirm its commits nor " +
		"write to protected tables; call InstallGuards, and grant the rights that docs/operation/schema.md lists")
})

// A poolRoutine is a routine as one pool sees it. The pool is nil if it is unknown.
type poolRoutine struct {
	pool *sql.DB
	name string
}

// missingRoutines has each poolRoutine that could not be called within the last minute.
var missingRoutines sync.Map

func (r poolRoutine) wasMissing() bool {
	_, isNoted := missingRoutines.Load(r)
	return isNoted
}

func (r poolRoutine) noteMissing() {
	if r.pool != nil {
		missingRoutines.Store(r, true)
		time.AfterFunc(time.Minute, func() { missingRoutines.Delete(r) })
	}
}

// noticeUpgrade takes the refusal of a protected table for the sign of a newer schema.
func noticeUpgrade(errOfWork error) {
	if refusalCode(errOfWork) == "LK012" {
		forgetOutdated()
	}
}

// forgetOutdated forgets all pools, because a schema is often installed through a pool with more rights.
func forgetOutdated() {
	missingRoutines.Range(func(routine, _ any) bool {
		missingRoutines.Delete(routine)
		return true
	})
}
