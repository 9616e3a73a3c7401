// SPDX-License-Identifier: MIT

package holdfast

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
)

// Guard is for an open transaction, which other code has begun. It makes the database refuse earlier holders of this
// lock. Call it before the transaction reads what the lock protects, and unlock after the commit. The database needs
// the schema of [InstallGuards].
//
// Guard returns [ErrStale] if a later holder has used the database, and [ErrRetry] after a conflict with another
// transaction. It waits at most 10 s for an earlier holder's transaction, and then returns [ErrBusy]. A grant without a
// stamp, such as a reader's, gives [ErrUnsupported]. After any error, Guard has rolled the transaction back.
//
// Guard cannot notice if the transaction ends early and the work goes on without it. [Transact] notices that mistake,
// so prefer Transact where you can begin the transaction yourself.
func (g *Grant) Guard(ctx context.Context, tx Tx) (err error) {
	stamps := g.Stamps()
	err = tx.check()
	if err == nil && len(stamps) == 0 {
		err = fail("HF_EUNSUPPORTED", "readers, semaphores and grants without a fence cannot be guarded")
	}
	slices.Sort(stamps)
	if err == nil {
		err = tx.join(ctx, g, stamps)
	}
	if asksToEndSilent(err) {
		tx.endSilent(ctx, g, stamps)
	}
	if err != nil && tx.rollback != nil {
		_ = tx.rollback()
	}
	if errors.Is(err, ErrStale) {
		g.stale.Store(true)
	}
	g.guarded.Store(err == nil)
	if err == nil {
		tx.sweepSometimes(ctx, nil, len(stamps))
	}
	return g.agent.meter.countRefusal(err)
}

// join gives MySQL all stamps in one call, because a second call would open the snapshot.
func (tx Tx) join(ctx context.Context, g *Grant, stamps []string) error {
	wait := databaseWait.Milliseconds()
	if tx.mysql {
		if err := tx.exec(ctx, fmt.Sprintf("CALL holdfast_join('%s', %d)", strings.Join(stamps, ","), wait)); err != nil {
			return err
		}
		for _, stamp := range stamps {
			tx.noteGuard(g, stamp)
		}
		return nil
	}
	for _, stamp := range stamps {
		if err := tx.exec(ctx, fmt.Sprintf("SELECT holdfast_join('%s', %d)", stamp, wait)); err != nil {
			return err
		}
	}
	return nil
}
