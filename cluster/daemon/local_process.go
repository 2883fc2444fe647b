package daemon

import (
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"
)

// process is the operating system process of one node.
type process struct {
	// name is the name of the node and of its data directory, such as store2.
	name string
	// role is the kind of the node.
	role Role
	// args are the arguments with which a user can restart the node.
	args []string
	// addrs holds the addresses on which the node listens.
	addrs NodeAddrs
	// logPath is the file that receives the process's standard output and standard error.
	logPath string
	// cmd is the started command.
	cmd *exec.Cmd
	// stdin is the write end of the process's standard input. Closing it stops the node, so no node
	// outlives this process.
	stdin io.Closer
	// exited is closed when the process has exited.
	exited chan struct{}
	// err is the result of cmd.Wait. It may be read only after the process has exited.
	err error
}

func (p *process) isStore() bool { return p.role == Store }

// describeRemoval explains the exit of a process for which isRemoved is true.
func (p *process) describeRemoval() string {
	if p.isStore() {
		return "removed as failed; the next `ordeal up` starts a new store in its place"
	}
	return "removed from PD"
}

// isRemoved reports whether the process is a node that was removed.
func (p *process) isRemoved() bool {
	clusterDir := filepath.Dir(p.logPath)
	return IsRemoved(filepath.Join(clusterDir, p.name))
}

// lastLogLine returns the last log line of a process that has exited.
func (p *process) lastLogLine() string {
	text, err := os.ReadFile(p.logPath)
	if err != nil {
		return p.err.Error()
	}
	lines := strings.Split(strings.TrimSpace(string(text)), "\n")
	line := strings.TrimPrefix(lines[len(lines)-1], "ordeal: ")
	return withLocalRemedy(line, filepath.Dir(p.logPath), p.role, p.addrs.ID)
}

// stop closes the process's standard input and waits for it to exit. It kills the process after
// stopTimeout.
func (p *process) stop() {
	p.stdin.Close()
	select {
	case <-p.exited:
	case <-time.After(stopTimeout):
		_ = p.cmd.Process.Kill() // it may have exited already
		<-p.exited
	}
}
