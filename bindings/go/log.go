// SPDX-License-Identifier: MIT

package holdfast

import (
	"context"
	"log/slog"
	"sync"
	"time"
)

const linesPerMinute = 10

// A limitedLog writes one kind of line to slog.Default, and leaves out lines that would flood the log.
type limitedLog struct {
	mu      sync.Mutex
	written [linesPerMinute]time.Time // a ring with the times of the last lines
	oldest  int
	leftOut int
}

var lossLog, standbyLog, failedTakeOverLog, endedLog, agentDeathLog, agentReturnLog limitedLog

func (l *limitedLog) warn(ctx context.Context, message string, args ...any) {
	if args, ok := l.admit(time.Now(), args); ok {
		slog.WarnContext(ctx, message, args...)
	}
}

// inBackground is for callers that must not run the application's handler, which may block or use this package.
func (l *limitedLog) inBackground(ctx context.Context, level slog.Level, message string, args ...any) {
	if args, ok := l.admit(time.Now(), args); ok {
		go slog.Log(context.WithoutCancel(ctx), level, message, args...)
	}
}

// admit reports whether a line may be written, and adds to its args how many were left out before it.
func (l *limitedLog) admit(at time.Time, args []any) ([]any, bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if at.Sub(l.written[l.oldest]) < time.Minute {
		l.leftOut++
		return nil, false
	}
	l.written[l.oldest] = at
	l.oldest = (l.oldest + 1) % linesPerMinute
	if l.leftOut > 0 {
		args = append(args, "lines_left_out", l.leftOut)
		l.leftOut = 0
	}
	return args, true
}

// namesAttr keeps the names out of the message, which slog's default handler does not escape.
func namesAttr(names []string) slog.Attr {
	if len(names) == 1 {
		return slog.String("name", names[0])
	}
	return slog.String("names", listNames(names))
}
