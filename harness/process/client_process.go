package process

import (
	"errors"
	"fmt"
	"io"
	"net"
	"os/exec"
	"sync"
	"sync/atomic"
	"syscall"

	"ordeal/harness/internal/sandbox"
	"ordeal/harness/simproc"
)

// ClientProcess is a process that runs on behalf of a client. Network faults affect it as they
// affect other clients, and no other fault does.
type ClientProcess struct {
	// Stdin is connected to the process's standard input.
	Stdin io.WriteCloser
	// Stdout is connected to its standard output, and ends when the process exits.
	Stdout io.Reader

	program program
	// stderr may be read only after the process has exited.
	stderr tailBuffer
	// once guards the kill, which sets status.
	once sync.Once
	// status is the exit status.
	status string
}

// Stop kills the process unless it has exited, and returns its exit status and the end of its
// standard error. It may be called repeatedly and concurrently.
func (p *ClientProcess) Stop() (status, stderr string) {
	p.once.Do(func() {
		p.program.signal(syscall.SIGKILL)
		p.status = p.program.wait()
		_ = p.Stdin.Close() // the process has exited
	})
	return p.status, string(p.stderr)
}

// stderrMax is the number of bytes that are kept of a client process's standard error.
const stderrMax = 8 << 10

// tailBuffer keeps the last stderrMax bytes written to it.
type tailBuffer []byte

func (t *tailBuffer) Write(b []byte) (int, error) {
	*t = append(*t, b...)
	if excess := len(*t) - stderrMax; excess > 0 {
		*t = (*t)[excess:]
	}
	return len(b), nil
}

func (*tailBuffer) Close() error { return nil }

// clientProcesses holds the client processes of a run.
type clientProcesses struct {
	// simulation is nil in real time.
	simulation *simulation
	// aborted is the first error passed to Node.Abort.
	aborted atomic.Pointer[error]

	// mu is held during a start, so that stop misses no process and no two starts select the same
	// simulated node.
	mu sync.Mutex
	// all includes the processes that have exited.
	all []*ClientProcess
	// stopped is set at the end of the run, and prevents further starts.
	stopped bool
}

// StartClient starts a process for a client of n, and stops it at the end of the run. In simulated
// time, cmd must name an executable that was built by package toolchain.
func (n *Node) StartClient(cmd *exec.Cmd) (*ClientProcess, error) {
	c := n.clients
	p := new(ClientProcess)
	c.mu.Lock()
	defer c.mu.Unlock()
	var err error
	switch {
	case c.stopped:
		err = errors.New("the run has ended")
	case c.simulation != nil:
		err = p.startSimulated(cmd, c.simulation, len(n.All))
	default:
		err = p.startLocal(cmd)
	}
	if err != nil {
		return nil, err
	}
	c.all = append(c.all, p)
	return p, nil
}

// Abort ends the run with err instead of a verdict. An adapter calls it when the test setup is at
// fault rather than the system. Only the first call has an effect.
func (n *Node) Abort(err error) { n.clients.aborted.CompareAndSwap(nil, &err) }

// Aborted implements harness.Aborter.
func (s *System) Aborted() error {
	if err := s.clients.aborted.Load(); err != nil {
		return *err
	}
	return nil
}

// stop stops all processes. The exits that it causes do not abort the run.
//
// It fills aborted with a nil error first, so that later calls of Node.Abort have no effect.
func (c *clientProcesses) stop() {
	c.aborted.CompareAndSwap(nil, new(error))
	c.mu.Lock()
	defer c.mu.Unlock()
	c.stopped = true
	for _, p := range c.all {
		p.Stop()
	}
}

// startLocal starts the process on this machine. It shares the network of the harness, so its
// connections count as those of the clients.
func (p *ClientProcess) startLocal(cmd *exec.Cmd) (err error) {
	p.Stdin, err = cmd.StdinPipe()
	if err != nil {
		return err
	}
	p.Stdout, err = cmd.StdoutPipe()
	if err != nil {
		return err
	}
	cmd.Stderr = &p.stderr
	cmd.WaitDelay = drainTimeout
	family, err := sandbox.StartFamily(cmd, cmd.Start)
	p.program = &localProgram{Cmd: cmd, family: family}
	return err
}

// simulatedClientsMax bounds the client processes that run at once in simulated time, where each
// occupies one of the world's addresses.
const simulatedClientsMax = 200

// startSimulated starts the process on an idle node after the system's nodes. Processes cannot
// share pipes in a simulation, so its standard input and output are a connection to this process.
func (p *ClientProcess) startSimulated(cmd *exec.Cmd, s *simulation, nodes int) error {
	harnessIP := simproc.IP(nodes + 1)
	listener, err := net.Listen("tcp", harnessIP+":0")
	if err != nil {
		return err
	}
	defer listener.Close()

	id := nodes + 1
	s.mu.Lock()
	for s.running[id] != nil {
		id++
	}
	s.mu.Unlock()
	if id > nodes+simulatedClientsMax {
		return fmt.Errorf("too many client processes for simulated time (limit %d): lower -clients",
			simulatedClientsMax)
	}

	started := &simulatedProgram{simulation: s, node: id, output: &p.stderr}
	p.program = started
	if err := started.start(cmd, listener.Addr().String()); err != nil {
		return err
	}
	conn, err := listener.Accept()
	p.Stdin = conn
	p.Stdout = conn
	return err
}
