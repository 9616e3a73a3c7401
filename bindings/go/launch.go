// SPDX-License-Identifier: MIT

package holdfast

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"syscall"
)

// A launcher starts an agent. It is a function, so that fmt cannot print the passwords in its URL and its environment.
type launcher func() (*agent, error)

// programName returns the name under which listings show this program.
func programName() string {
	if len(os.Args) == 0 { // as in a library that a C program has loaded
		return "go"
	}
	return filepath.Base(os.Args[0])
}

// newLauncher records all that decides which store an agent opens, so that its successors open the same.
func newLauncher(hello request, m *meter) launcher {
	argv, env := agentCommand(), append(os.Environ(), "HOLDFAST_AGENT_FOR="+programName())
	dir, _ := syscall.Getwd() // without symbolic links, which may change
	return func() (*agent, error) {
		cmd := exec.Command(argv[0], argv[1:]...)
		cmd.Env = env
		prepareProcess(cmd)
		// Dir is set only if it must be, because a child can inherit a folder that it cannot enter.
		if current, err := syscall.Getwd(); err == nil && current != dir {
			cmd.Dir = dir
		}
		a, err := startAgent(cmd, hello, m)
		if err != nil {
			return nil, errCannotStart(err)
		}
		return a, nil
	}
}

// agentCommand reads $HOLDFAST_AGENT, which is the path of a file or the words of a command.
func agentCommand() []string {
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
	return argv
}

func errCannotStart(cause error) error {
	return fail("HF_EAGENT", "cannot start the agent: %w; %s", cause, howToInstall(runtime.GOOS, runtime.GOARCH))
}

func howToInstall(system, processor string) string {
	const release = "copy holdfast-VERSION-%s of a release to a folder on the PATH as %s, or name it in HOLDFAST_AGENT"
	switch platform := system + "/" + processor; {
	case system == "linux":
		return "install the command holdfast on the PATH, or name it in HOLDFAST_AGENT " +
			"(scripts/build-agent in Holdfast's source builds it)"
	case platform == "windows/amd64":
		return fmt.Sprintf(release, "windows-x86_64.exe", "holdfast.exe")
	case platform == "darwin/arm64":
		return fmt.Sprintf(release, "macos-aarch64", "holdfast")
	case platform == "darwin/amd64":
		return fmt.Sprintf(release, "macos-x86_64", "holdfast")
	default:
		return "a release has no agent for " + platform +
			", so set HOLDFAST_AGENT to a command such as 'docker run -i --rm IMAGE serve'"
	}
}
