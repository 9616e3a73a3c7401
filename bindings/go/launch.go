// SPDX-License-Identifier: MIT

package holdfast

import (
	"os"
	"os/exec"
	"runtime"
	"strings"
	"syscall"
)

// A launch has all that decides which store an agent opens, so that its successor opens the same.
type launch struct {
	argv, env []string
	dir       string
	hello     request
}

func findAgent(hello request) launch {
	command := os.Getenv("HOLDFAST_AGENT")
	argv := strings.Fields(command)
	if _, err := os.Stat(command); err == nil {
		argv = []string{command}
	} else if len(argv) == 0 {
		argv = []string{"holdfast"}
	}
	if argv[len(argv)-1] != "serve" {
		argv = append(argv, "serve")
	}
	dir, _ := syscall.Getwd() // without symbolic links, which may change
	return launch{argv, os.Environ(), dir, hello}
}

func (l launch) start() (*agent, error) {
	cmd := exec.Command(l.argv[0], l.argv[1:]...)
	cmd.Env, cmd.Stderr = l.env, os.Stderr
	if dir, err := syscall.Getwd(); err == nil && dir != l.dir { // a child can inherit a folder that it cannot enter
		cmd.Dir = l.dir
	}
	a, err := startAgent(cmd, l.hello)
	if err == nil {
		return a, nil
	}
	remedy := "install the command holdfast on the PATH, or name it in HOLDFAST_AGENT"
	if runtime.GOOS != "linux" {
		remedy = "it needs Linux, so set HOLDFAST_AGENT to a command such as 'docker run -i --rm IMAGE serve'"
	}
	return nil, fail("HF_EAGENT", "cannot start the agent: %w; %s", err, remedy)
}
