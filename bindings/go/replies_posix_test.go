// SPDX-License-Identifier: MIT

//go:build !windows

package holdfast

import (
	"os"
	"slices"
	"strings"
	"testing"
	"time"
)

func TestRepliesMayArriveInPieces(t *testing.T) {
	reader, writer, err := os.Pipe()
	expect(t, err, nil)
	defer reader.Close()
	var ids []int64
	hasEnded := false
	p := replyPipe{file: reader, receive: func(r reply) { ids = append(ids, r.ID) }, end: func() { hasEnded = true }}
	long := `{"id":3,"status":"HF_OK","text":"` + strings.Repeat("x", 4000) + `"}`
	for _, piece := range []string{"", `{"id":1,"stat`, `us":"HF_OK"}` + "\n" + `{"id":2,"status":"HF_OK"}` + "\n", long, "\n"} {
		must(writer.WriteString(piece))
		p.readReady()
	}
	if !slices.Equal(ids, []int64{1, 2, 3}) || hasEnded {
		t.Fatalf("got the replies %v, and the end: %t", ids, hasEnded)
	}
	writer.Close()
	until(t, "the end", func() bool {
		p.readReady()
		return hasEnded
	})
}

func TestPingsGoOnWhileTheirRepliesAreUnread(t *testing.T) {
	t.Parallel()
	grant := must(openAt(t, "memory:", Watchdog(5*time.Second)).Lock(ctx, "a"))
	a := grant.agent
	a.stdout.mu.Lock()
	until(t, "further pings", func() bool {
		a.mu.Lock()
		defer a.mu.Unlock()
		return a.pings >= 2
	})
	a.stdout.mu.Unlock()
	expect(t, grant.Unlock(), nil)
}

func TestATickTakesTheRepliesThatHaveArrived(t *testing.T) {
	reader, writer, err := os.Pipe()
	expect(t, err, nil)
	defer reader.Close()
	defer writer.Close()
	isTaken := false
	a := &agent{stdout: &replyPipe{file: reader, receive: func(reply) { isTaken = true }}}
	must(writer.WriteString(`{"id":1,"status":"HF_OK"}` + "\n"))
	if a.tick(); !isTaken {
		t.Error("the reply is left to a goroutine that may not get the processor")
	}
}
