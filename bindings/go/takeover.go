// SPDX-License-Identifier: MIT

package holdfast

import (
	"context"
	"errors"
	"log/slog"
	"regexp"
	"strings"
)

// reportTakeOver counts and logs a take-over on MySQL, unless its description is empty. The server does not log it.
func (m *meter) reportTakeOver(ctx context.Context, names []string, ended string) {
	if ended != "" {
		m.count(takeOvers)
		slog.WarnContext(ctx, "holdfast: "+ended, namesAttr(names))
	}
}

// takeOverIn returns what an error of holdfast_begin says of a take-over. That routine tells it in no other way.
func takeOverIn(err error) string {
	if at := strings.Index(err.Error(), "take-over has ended"); at >= 0 {
		return err.Error()[at:]
	}
	return ""
}

// timeoutWithTakeOver matches the number and the SQLSTATE. Before version 1.7, the driver shows no SQLSTATE.
var timeoutWithTakeOver = regexp.MustCompile(`Error 1205( \(45205\))?:`)

// asksToEndSilent reports whether a guard or a lock on MySQL has waited in vain for a holder that take-over may end.
func asksToEndSilent(err error) bool {
	return errors.Is(err, ErrBusy) && timeoutWithTakeOver.MatchString(err.Error())
}
