// SPDX-License-Identifier: MIT

package holdfast

import (
	"context"
	"database/sql"
	"fmt"
	"log/slog"
	"strings"
)

// reportTakeOver counts and logs a take-over, if this text of MySQL tells of one. The server does not log it.
func (m *meter) reportTakeOver(ctx context.Context, names []string, text string) {
	if at := strings.Index(text, "take-over has ended"); at >= 0 {
		m.count(takeOvers)
		slog.WarnContext(ctx, "holdfast: "+text[at:], namesAttr(names))
	}
}

// asksToEndSilent reports whether a guard on MySQL has waited in vain while take-over is on.
func asksToEndSilent(err error) bool {
	return err != nil && strings.Contains(err.Error(), "CALL holdfast_end_silent")
}

// endSilent rolls back, and ends the transactions of earlier holders that are silent, so that the next call passes.
func (tx Tx) endSilent(ctx context.Context, g *Grant, stamps []string) {
	var report sql.NullString
	err := tx.exec(ctx, "ROLLBACK AND NO CHAIN NO RELEASE")
	if err == nil {
		err = tx.exec(ctx, fmt.Sprintf("CALL holdfast_end_silent('%s')", strings.Join(stamps, ",")))
	}
	if err == nil {
		err = tx.queryRow(ctx, "SELECT @holdfast_ended").Scan(&report)
	}
	warnOfFailedLook(ctx, g.names, err)
	g.agent.meter.reportTakeOver(ctx, g.names, report.String)
}
