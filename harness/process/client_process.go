package process

import (
	"context"
	"io"
	"net"
	"os/exec"

	"ordeal/harness/process/internal/live"
)

// ClientProcess is a process that runs on behalf of a client. The faults of that client affect it,
// and so do those of all clients.
type ClientProcess struct {
	// Stdin is connected to the process's standard input.
	Stdin io.WriteCloser
	// Stdout is connected to its standard output, and ends when the process exits.
	Stdout io.Reader

	process *live.Process
	// owner is nil unless the process belongs to a recorded client.
	owner *live.Client
}

// StartClient starts a process for a client of n, and stops it at the end of the run. In simulated
// time, cmd must name an executable that was built by package toolchain. ctx is the context of the
// call that needs the process; it identifies the client, and does not bound the life of the process.
func (n *Node) StartClient(ctx context.Context, cmd *exec.Cmd) (*ClientProcess, error) {
	run := n.shared().Run
	p, err := run.Clients.Start(cmd, run.Net, len(n.All), live.ClientOf(ctx))
	if err != nil {
		return nil, err
	}
	return &ClientProcess{Stdin: p.Stdin, Stdout: p.Stdout, process: p, owner: live.ClientOf(ctx)}, nil
}

// Stop kills the process unless it has exited, and returns its exit status and the end of its
// standard error. It may be called repeatedly and concurrently.
func (p *ClientProcess) Stop() (status, stderr string) { return p.process.Stop() }

// WasKilled reports whether a fault has killed the process. Its exit is then no mistake, and the client must
// start another for its next call.
func (p *ClientProcess) WasKilled() bool { return p.process.WasKilled() }

// CanServe reports whether the process has been started for the client that makes a call. A process must not
// serve any other, whose faults would miss it.
func (p *ClientProcess) CanServe(ctx context.Context) bool { return p.owner == live.ClientOf(ctx) }

// Dialer opens a connection, like net.Dialer.DialContext.
type Dialer = func(ctx context.Context, network, address string) (net.Conn, error)

// DialerOf returns the dialer for a [Client], given the context of Adapter.Dial or of any of the client's
// calls. Faults of single clients affect only the connections that it has opened.
func DialerOf(ctx context.Context) Dialer {
	if c := live.ClientOf(ctx); c != nil {
		return c.Dial
	}
	return new(net.Dialer).DialContext
}

// Dial opens a connection with DialerOf(ctx).
func Dial(ctx context.Context, network, address string) (net.Conn, error) {
	return DialerOf(ctx)(ctx, network, address)
}

// Abort ends the run with err instead of a verdict. An adapter calls it when the test setup is at
// fault rather than the system. Only the first call has an effect.
func (n *Node) Abort(err error) { n.shared().Run.Clients.Abort(err) }
