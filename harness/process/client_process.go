package process

import (
	"io"
	"os/exec"

	"ordeal/harness/process/internal/live"
)

// ClientProcess is a process that runs on behalf of a client. Network faults affect it as they
// affect other clients, and no other fault does.
type ClientProcess struct {
	// Stdin is connected to the process's standard input.
	Stdin io.WriteCloser
	// Stdout is connected to its standard output, and ends when the process exits.
	Stdout io.Reader

	process *live.Process
}

// StartClient starts a process for a client of n, and stops it at the end of the run. In simulated
// time, cmd must name an executable that was built by package toolchain.
func (n *Node) StartClient(cmd *exec.Cmd) (*ClientProcess, error) {
	p, err := n.shared().Run.Clients.Start(cmd, len(n.All))
	if err != nil {
		return nil, err
	}
	return &ClientProcess{Stdin: p.Stdin, Stdout: p.Stdout, process: p}, nil
}

// Stop kills the process unless it has exited, and returns its exit status and the end of its
// standard error. It may be called repeatedly and concurrently.
func (p *ClientProcess) Stop() (status, stderr string) { return p.process.Stop() }

// Abort ends the run with err instead of a verdict. An adapter calls it when the test setup is at
// fault rather than the system. Only the first call has an effect.
func (n *Node) Abort(err error) { n.shared().Run.Clients.Abort(err) }
