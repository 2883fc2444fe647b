package live

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"net"
	"os/exec"
	"regexp"
	"sync"
	"sync/atomic"
	"syscall"

	"ordeal/internal/nodelog"
	"ordeal/internal/secret"
	"ordeal/internal/xslices"
	"ordeal/servers/internal/backend"
	"ordeal/servers/internal/network"
	"ordeal/servers/internal/simulated"
)

// Process is the process behind a servers.ClientProcess.
type Process struct {
	// Stdin is connected to the process's standard input.
	Stdin io.WriteCloser
	// Stdout is connected to its standard output, and ends when the process exits.
	Stdout io.Reader

	program backend.Program
	// owner is the recorded client to which the process belongs, or nil.
	owner *Client
	// stderr may be read only after the process has exited.
	stderr clientLog
	// killed is set before a fault of its client kills the process.
	killed atomic.Bool
	// once guards the kill, which sets status.
	once sync.Once
	// status is the exit status.
	status string
}

// Stop kills the process unless it has exited, and returns its exit status and the end of its
// standard error. It may be called repeatedly and concurrently.
func (p *Process) Stop() (status, stderr string) {
	p.once.Do(func() {
		p.program.Signal(syscall.SIGKILL)
		p.status = p.program.Wait()
		_ = p.Stdin.Close() // the process has exited
	})
	return p.status, string(p.stderr.ends())
}

// WasKilled reports whether a fault of its client has killed the process.
func (p *Process) WasKilled() bool { return p.killed.Load() }

// signal sends a signal to the process, unless a fault has killed it.
func (p *Process) signal(s syscall.Signal) {
	if !p.WasKilled() {
		p.program.Signal(s)
	}
}

// clientProcesses holds the client processes of a run.
type clientProcesses struct {
	// Simulation is nil in real time.
	Simulation *simulated.Conn
	// Milestones is servers.Traits.ClientMilestones.
	Milestones map[string]*regexp.Regexp
	// aborted is the first error passed to Abort.
	aborted atomic.Pointer[error]

	// mu is held during a start, so that Stop misses no process and no two starts select the same
	// simulated node.
	mu sync.Mutex
	// all includes the processes that have exited.
	all []*Process
	// stopped is set at the end of the run, and prevents further starts.
	stopped bool
}

// Start starts a process in a network with the given number of nodes. owner is the recorded client to which
// it belongs, or nil.
func (c *clientProcesses) Start(cmd *exec.Cmd, in network.Network, nodes int, owner *Client) (*Process, error) {
	p := &Process{owner: owner}
	site := network.Clients
	if owner != nil {
		site = network.Client(owner.Index)
		owner.Attach()
		p.stderr.milestones = c.Milestones
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	var err error
	switch {
	case c.stopped:
		err = errors.New("the run has ended")
	case c.Simulation != nil:
		var conn net.Conn
		p.program, conn, err = c.Simulation.StartClient(cmd, nodes, site, &p.stderr)
		p.Stdin = conn
		p.Stdout = conn
	default:
		err = p.startLocal(cmd, in, site)
	}
	if err != nil {
		return nil, err
	}
	c.all = append(c.all, p)
	if owner != nil {
		owner.adopt(p)
	}
	return p, nil
}

// Abort records that the test setup has failed. Only the first call has an effect.
func (c *clientProcesses) Abort(err error) { c.aborted.CompareAndSwap(nil, &err) }

// Aborted returns the argument of the first call of Abort before the end of the run, or nil.
func (c *clientProcesses) Aborted() error {
	if err := c.aborted.Load(); err != nil {
		return *err
	}
	return nil
}

// Stop stops all processes. The exits that it causes do not abort the run.
//
// It fills aborted with a nil error first, so that later calls of Abort have no effect.
func (c *clientProcesses) Stop() {
	c.aborted.CompareAndSwap(nil, new(error))
	c.mu.Lock()
	defer c.mu.Unlock()
	c.stopped = true
	for _, p := range c.all {
		p.Stop()
	}
}

// Stderr returns both ends of the standard error of each process that belonged to a recorded client, in the
// order of their starts. Each has a heading, and empty ones are omitted. It must follow Stop.
func (c *clientProcesses) Stderr() []byte {
	c.mu.Lock()
	defer c.mu.Unlock()
	var all []byte
	for _, p := range c.all {
		if p.owner != nil && len(p.stderr.text) > 0 {
			all = fmt.Appendf(all, "=== a process of c%d ===\n%s\n", p.owner.Index, p.stderr.ends())
		}
	}
	return all
}

// AddReached adds the number of lines that have matched each milestone to runs.Summary.Reached.
// It must follow Stop.
func (c *clientProcesses) AddReached(reached map[string]uint64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for name := range c.Milestones {
		reached[name] += xslices.Sum(c.all, func(p *Process) uint64 { return p.stderr.matches[name] })
	}
}

// startLocal starts the process on this machine, with the links of site.
func (p *Process) startLocal(cmd *exec.Cmd, in network.Network, site int) (err error) {
	p.Stdin, err = cmd.StdinPipe()
	if err != nil {
		return err
	}
	p.Stdout, err = cmd.StdoutPipe()
	if err != nil {
		return err
	}
	cmd.Stderr = &p.stderr
	start := cmd.Start
	if site != network.Clients {
		start = func() error { return in.Start(site, cmd, cmd.Start) }
	}
	p.program, err = backend.StartPlain(cmd, start)
	return err
}

// stderrMax is the number of bytes that are kept of each end of a client process's standard error.
const stderrMax = 8 << 10

// clientLog receives the standard error of a client process. The zero value is ready to use.
type clientLog struct {
	// milestones holds the patterns whose matches are counted, by name.
	milestones map[string]*regexp.Regexp
	// matches counts the complete lines that have matched each pattern. Of a long line, only the
	// end is examined.
	matches map[string]uint64
	// text holds the output, without its middle if it is long.
	text []byte
}

// ends returns the beginning and the end of the output. It masks secrets first, since it may cut a line.
func (l *clientLog) ends() []byte { return nodelog.Shorten(secret.Bytes(l.text), stderrMax) }

// Write implements io.Writer.
func (l *clientLog) Write(b []byte) (int, error) {
	for part := range bytes.Lines(b) {
		l.text = append(l.text, part...)
		if text, isComplete := bytes.CutSuffix(l.text, []byte("\n")); isComplete {
			l.count(text[bytes.LastIndexByte(text, '\n')+1:])
		}
		if len(l.text) > 8*stderrMax {
			l.text = l.ends()
		}
	}
	return len(b), nil
}

// count adds a line to the matches.
func (l *clientLog) count(line []byte) {
	if l.matches == nil {
		l.matches = map[string]uint64{}
	}
	for name, pattern := range l.milestones {
		if pattern.Match(line) {
			l.matches[name]++
		}
	}
}

// Close implements io.Closer.
func (*clientLog) Close() error { return nil }
