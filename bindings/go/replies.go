// SPDX-License-Identifier: MIT

package holdfast

import (
	"bytes"
	"os"
	"sync"
)

// A replyPipe is the agent's output. A goroutine that waits for it gets the processor only after all that are computing,
// whereas a timer gets it at once. So the timer of heartbeat.go reads the pipe too, where the system allows that.
// If the system interrupts that timer, it too waits behind all those goroutines, for about 20 ms each. That limits
// their number on an overloaded machine.
type replyPipe struct {
	file    *os.File
	receive func(reply)
	end     func() // may be called several times

	mu      sync.Mutex // comes before agent.mu
	buffer  [64 << 10]byte
	partial []byte // of a line
	parser  replyParser
}

// take runs under mu, after a read of so many bytes into the buffer. It reports whether they were replies.
func (p *replyPipe) take(count int) bool {
	for rest := p.buffer[:count]; len(rest) > 0; {
		line, after, isWhole := bytes.Cut(rest, []byte("\n"))
		if !isWhole {
			p.partial = append(p.partial, line...)
			break
		}
		if p.partial != nil {
			line, p.partial = append(p.partial, line...), nil
		}
		r, err := p.parser.parse(bytes.TrimSuffix(line, []byte("\r")))
		if err != nil {
			return false
		}
		p.receive(r)
		rest = after
	}
	return true
}
