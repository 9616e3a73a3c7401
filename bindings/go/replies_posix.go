// SPDX-License-Identifier: MIT

//go:build !windows

package holdfast

import "syscall"

// readAll returns when the replies have ended.
func (p *replyPipe) readAll() {
	defer p.end()
	if raw, err := p.file.SyscallConn(); err == nil {
		_ = raw.Read(func(fd uintptr) bool {
			p.mu.Lock()
			defer p.mu.Unlock()
			return !p.drain(fd)
		})
	}
}

// readReady takes the replies that have arrived. It waits neither for the agent nor for readAll.
func (p *replyPipe) readReady() {
	raw, err := p.file.SyscallConn()
	if err != nil || !p.mu.TryLock() {
		return
	}
	defer p.mu.Unlock()
	_ = raw.Control(func(fd uintptr) {
		if !p.drain(fd) {
			p.end()
		}
	})
}

// drain runs under mu, and reports whether more replies may come. The pipes of package os do not block.
func (p *replyPipe) drain(fd uintptr) bool {
	for {
		count, err := syscall.Read(int(fd), p.buffer[:])
		if err == syscall.EAGAIN {
			return true
		}
		if err != syscall.EINTR && (count <= 0 || !p.take(count)) {
			return false
		}
	}
}
