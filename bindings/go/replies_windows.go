// SPDX-License-Identifier: MIT

package holdfast

// readAll returns when the replies have ended.
func (p *replyPipe) readAll() {
	defer p.end()
	p.mu.Lock()
	defer p.mu.Unlock()
	for {
		if count, err := p.file.Read(p.buffer[:]); !p.take(count) || err != nil {
			return
		}
	}
}

// readReady does nothing, because a read of a pipe would block.
func (p *replyPipe) readReady() {}
