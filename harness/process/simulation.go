package process

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"os/exec"
	"strings"
	"sync"
	"syscall"
	"time"

	"ordeal/harness/simproc"
	"ordeal/nemesis"
	"ordeal/world"
)

// In a simulated run, the harness is itself a simulated process, so its clients, faults and timers
// share the nodes' simulated time. Instead of starting, killing and partitioning local processes,
// it sends requests to the simulation as datagrams to simproc.HostAddr.

// request is a request from the harness process to the simulation.
type request struct {
	ID   uint64
	Do   string
	Node int
	// Path, Args, Env and Dir specify the command to start.
	Path      string
	Args, Env []string
	Dir       string
	// Stdio is simproc.Command.Stdio. It is set for the process of a client.
	Stdio  string `json:",omitempty"`
	Signal int
	// To is the destination of the link from Node.
	To   int
	Link world.Link
	Disk world.DiskFault
	Trap simproc.Trap `json:",omitzero"`
	// Offset is a position in the file Path.
	Offset int64 `json:",omitempty"`
	// Ahead is the offset of the wall clock.
	Ahead time.Duration
}

// Request types.
const (
	doStart    = "start"
	doSignal   = "signal"
	doCutPower = "cut-power"
	doLink     = "link"
	doDisk     = "disk"
	doTrap     = "trap"
	doClock    = "clock"
	doReseed   = "draw-anew"
	doCount    = "count"
	// doReplaceFile writes Args[0] to Path.
	doReplaceFile = "replace-file"
	// doReadFile reads Path at Offset.
	doReadFile = "read-file"
)

// response is the response to the request with the same ID. Without an ID, it is a notification of
// a node's output or exit.
type response struct {
	ID  uint64 `json:",omitempty"`
	Err string `json:",omitempty"`
	// Unsupported is set if the simulation does not support the request.
	Unsupported bool `json:",omitempty"`
	Counts      world.LinkEffects
	// Lost is the number of writes lost in a power cut.
	Lost   int    `json:",omitempty"`
	Node   int    `json:",omitempty"`
	Output []byte `json:",omitempty"`
	Ended  string `json:",omitempty"`
}

// simulation is the harness process's connection to the simulation.
type simulation struct {
	conn net.Conn

	mu      sync.Mutex
	last    uint64
	waiting map[uint64]chan response
	running map[int]*simulatedProgram
	// traps holds, by node, the channel that receives the location at which its trap triggers. A trap
	// triggers at most once.
	traps map[int]chan string
}

// responseMax bounds a datagram from the simulation.
const responseMax = 1 << 17

func joinSimulation() (*simulation, error) {
	conn, err := net.Dial("udp", simproc.HostAddr)
	if err != nil {
		return nil, fmt.Errorf("connect to simulation: %w", err)
	}
	s := &simulation{conn: conn, waiting: map[uint64]chan response{}, running: map[int]*simulatedProgram{},
		traps: map[int]chan string{}}
	go s.receive()
	return s, nil
}

func (s *simulation) receive() {
	buf := make([]byte, responseMax)
	for {
		n, err := s.conn.Read(buf)
		if err != nil {
			return
		}
		var r response
		if err := json.Unmarshal(buf[:n], &r); err != nil {
			panic(fmt.Sprintf("decode simulation response %q: %v", buf[:n], err))
		}
		s.mu.Lock()
		waiter, p := s.waiting[r.ID], s.running[r.Node]
		delete(s.waiting, r.ID)
		if r.Ended != "" {
			delete(s.running, r.Node)
		}
		if where, ok := strings.CutPrefix(r.Ended, simproc.TrapStatus); ok {
			s.traps[r.Node] <- where
		}
		s.mu.Unlock()
		switch {
		case waiter != nil:
			waiter <- r
		case p != nil:
			_, _ = p.output.Write(r.Output)
			if r.Ended != "" {
				_ = p.output.Close()
				p.ended <- r.Ended
			}
		}
	}
}

// call sends a request and waits for the response, which takes at most one turn.
func (s *simulation) call(r request) (response, error) {
	if s.conn == nil { // in a dry run
		return response{}, nil
	}
	done := make(chan response, 1)
	s.mu.Lock()
	s.last++
	r.ID = s.last
	s.waiting[r.ID] = done
	s.mu.Unlock()
	b, _ := json.Marshal(r) // cannot fail
	if _, err := s.conn.Write(b); err != nil {
		return response{}, err
	}
	a := <-done
	if a.Unsupported {
		return a, fmt.Errorf("%s: %w", a.Err, errors.ErrUnsupported)
	}
	if a.Err != "" {
		return a, errors.New(a.Err)
	}
	return a, nil
}

// reseed resets all randomness in this process from the seed. Runs that differ only in their
// ending or in later faults therefore start identically.
func (s *simulation) reseed() {
	if s != nil {
		_, _ = s.call(request{Do: doReseed}) // cannot fail
	}
}

// simulatedBackend is a node of the simulation.
type simulatedBackend struct {
	*simulation
	node *Node
	log  *nodeLog
	// lost is the number of writes lost in the last power cut.
	lost int
}

type simulatedProgram struct {
	*simulation
	node   int
	output io.WriteCloser
	ended  chan string
	// logged waits until all output is in the node's log.
	logged sync.WaitGroup
}

func (b *simulatedBackend) start(cmd *exec.Cmd) (program, error) {
	r, w := io.Pipe()
	p := &simulatedProgram{simulation: b.simulation, node: b.node.ID, output: w}
	p.logged.Go(func() { b.log.read(r) })
	return p, p.start(cmd, "")
}

// start starts a command on the program's node. stdio is simproc.Command.Stdio.
func (p *simulatedProgram) start(cmd *exec.Cmd, stdio string) error {
	p.mu.Lock()
	p.running[p.node], p.ended = p, make(chan string, 1)
	p.mu.Unlock()
	_, err := p.call(request{Do: doStart, Node: p.node, Path: cmd.Path, Args: cmd.Args[1:], Env: cmd.Env, Dir: cmd.Dir, Stdio: stdio})
	return err
}

func (p *simulatedProgram) wait() string {
	defer p.logged.Wait()
	return <-p.ended
}

func (p *simulatedProgram) signal(s syscall.Signal) {
	p.mu.Lock()
	running := p.running[p.node] == p // otherwise the node may run another process by now
	p.mu.Unlock()
	if running {
		_, _ = p.call(request{Do: doSignal, Node: p.node, Signal: int(s)}) // no effect after an exit
	}
}

// cutPower first slows down syncs, as localBackend does, so that a write that is acknowledged
// without a sync is lost.
func (b *simulatedBackend) cutPower(p program, acked func() time.Time) {
	if p != nil {
		b.injectDiskFault(world.DiskFault{Slow: powerCutSyncDelay})
		slow := time.Now()
		for end := slow.Add(powerCutTimeout); time.Now().Before(end) && !acked().After(slow); time.Sleep(powerCutPollInterval) {
		}
	}
	a, _ := b.call(request{Do: doCutPower, Node: b.node.ID}) // cannot fail
	b.lost = a.Lost
}

func (b *simulatedBackend) awaitTrap(ctx context.Context, t simproc.Trap) (where string) {
	fired := make(chan string, 2) // the trap that this one replaces may trigger too
	b.mu.Lock()
	b.traps[b.node.ID] = fired
	b.mu.Unlock()
	_, _ = b.call(request{Do: doTrap, Node: b.node.ID, Trap: t}) // cannot fail
	select {
	case where = <-fired:
	case <-ctx.Done():
		_, _ = b.call(request{Do: doTrap, Node: b.node.ID})
		if len(fired) > 0 { // the trap has triggered meanwhile
			where = <-fired
		}
	}
	return strings.Replace(where, b.node.Dir+"/", "", 1)
}

func (b *simulatedBackend) settle(f world.DiskFault) (nemesis.LostWrites, error) {
	b.injectDiskFault(f)
	return nemesis.LostWrites{Count: uint64(b.lost), Unit: "write"}, nil
}

func (b *simulatedBackend) injectDiskFault(f world.DiskFault) {
	_, _ = b.call(request{Do: doDisk, Node: b.node.ID, Disk: f}) // cannot fail
}

// heal returns 1 if the disk had a fault, because the simulation does not count the affected calls.
func (b *simulatedBackend) heal(f world.DiskFault) (touched uint64) {
	if f != (world.DiskFault{}) {
		touched = 1
	}
	b.injectDiskFault(world.DiskFault{})
	return touched
}

func (b *simulatedBackend) setClock(_ program, ahead time.Duration) error {
	_, err := b.call(request{Do: doClock, Node: b.node.ID, Ahead: ahead})
	return err
}

func (*simulatedBackend) close() {}

// simulatedNetwork implements network.Network in the simulation.
type simulatedNetwork struct{ *simulation }

func (simulatedNetwork) Listen(node, port int) string {
	return net.JoinHostPort(simproc.IP(node), fmt.Sprint(port))
}

func (n simulatedNetwork) Addr(node, port int) string { return n.Listen(node, port) }

func (simulatedNetwork) Start(_ int, _ *exec.Cmd, start func() error) error { return start() }

func (n simulatedNetwork) Set(from, to int, l world.Link) error {
	_, err := n.call(request{Do: doLink, Node: from, To: to, Link: l})
	return err
}

func (n simulatedNetwork) Effects() world.LinkEffects {
	a, _ := n.call(request{Do: doCount}) // cannot fail
	return a.Counts
}

func (simulatedNetwork) Close() error { return nil }
