package simulated

import (
	"context"
	"fmt"
	"io"
	"net"
	"os/exec"
	"strings"
	"sync"
	"syscall"
	"time"

	"ordeal/internal/xslices"
	"ordeal/nemesis/target"
	"ordeal/servers/internal/backend"
	"ordeal/servers/internal/network"
	"ordeal/servers/internal/serverlog"
	"ordeal/simproc"
	"ordeal/world"
)

// simulatedBackend is a node of the simulation.
type simulatedBackend struct {
	*Conn
	// id is the node's ID, and dir its data directory.
	id  int
	dir string
	// log receives the output of the node's processes.
	log *serverlog.Log
	// lost is the number of writes lost in the last power cut, until Settle reports them.
	lost int
	// lostFiles names the files of those writes.
	lostFiles []string
	// unforgiven names those that only a strict disk could lose.
	unforgiven []string
}

// Backend returns the backend of the node with the given ID and data directory.
func (s *Conn) Backend(id int, dir string, log *serverlog.Log) backend.Backend {
	return &simulatedBackend{Conn: s, id: id, dir: dir, log: log}
}

// simulatedProgram is a process in the simulation, of either a node or a client.
type simulatedProgram struct {
	*Conn
	// node is the ID of the simulated node that runs the process.
	node int
	// dataDir is the data directory of a node, and "" for a client.
	dataDir string
	// output receives the standard output and error, and is closed at the exit.
	output io.WriteCloser
	// ended receives the exit status.
	ended chan string
	// logged waits until all output is in the node's log.
	logged sync.WaitGroup
}

// Start implements backend.Backend. The output passes through a pipe, so that the log splits it into lines
// as it does in real time.
func (b *simulatedBackend) Start(cmd *exec.Cmd) (backend.Program, error) {
	r, w := io.Pipe()
	p := &simulatedProgram{Conn: b.Conn, node: b.id, dataDir: b.dir, output: w}
	p.logged.Go(func() { b.log.Read(r) })
	err := p.launch(cmd, "" /* stdio */, 0 /* site */)
	return p, err
}

// launch starts a command on the program's node. stdio and site are those of request.
func (p *simulatedProgram) launch(cmd *exec.Cmd, stdio string, site int) error {
	p.mu.Lock()
	// Register first, because output may arrive before the response.
	p.running[p.node] = p
	p.ended = make(chan string, 1)
	p.mu.Unlock()
	_, err := p.call(request{
		Do:      doStart,
		Node:    p.node,
		Path:    cmd.Path,
		Args:    cmd.Args[1:],
		Env:     cmd.Env,
		Dir:     cmd.Dir,
		DataDir: p.dataDir,
		Stdio:   stdio,
		Site:    site,
	})
	return err
}

func (p *simulatedProgram) Wait() string {
	defer p.logged.Wait()
	return <-p.ended
}

func (p *simulatedProgram) Signal(s syscall.Signal) {
	p.mu.Lock()
	running := p.running[p.node] == p // otherwise the node may run another process by now
	p.mu.Unlock()
	if running {
		_, _ = p.call(request{Do: doSignal, Node: p.node, Signal: int(s)}) // no effect after an exit
	}
}

// CutPower first slows down syncs, as backend.Local does, so that a write that is acknowledged
// without a sync is lost.
func (b *simulatedBackend) CutPower(p backend.Program, f world.DiskFault, acked func() time.Time) {
	if p != nil && acked != nil {
		b.InjectDiskFault(f.With(world.DiskFault{Slow: backend.PowerCutSyncDelay}))
		slowedAt := time.Now()
		end := slowedAt.Add(backend.PowerCutTimeout)
		for time.Now().Before(end) && !acked().After(slowedAt) {
			time.Sleep(backend.PowerCutPollInterval)
		}
	}
	resp, _ := b.call(request{Do: doCutPower, Node: b.id}) // cannot fail
	b.lost = resp.Lost
	relative := func(file string) string { return simproc.NameOnDisk(file, b.dir) }
	b.lostFiles = xslices.Map(resp.LostFiles, relative)
	b.unforgiven = xslices.Map(resp.Unforgiven, relative)
}

// AwaitTrap implements backend.Backend. The path in its result is relative to the node's directory.
func (b *simulatedBackend) AwaitTrap(ctx context.Context, t simproc.Trap) (location string) {
	fired := make(chan string, 2) // the trap that this one replaces may trigger too
	b.mu.Lock()
	if t.Hold > 0 {
		b.holdingTraps[b.id] = fired
	} else {
		b.traps[b.id] = fired
	}
	b.mu.Unlock()
	_, _ = b.call(request{Do: doTrap, Node: b.id, Trap: t}) // cannot fail
	select {
	case location = <-fired:
	case <-ctx.Done():
		_, _ = b.call(request{Do: doTrap, Node: b.id}) // removes the trap
		if len(fired) > 0 {                            // the trap has triggered meanwhile
			location = <-fired
		}
	}
	return strings.NewReplacer(b.dir+simproc.TempSuffix, "$TMPDIR", b.dir+"/", "").Replace(location)
}

// SetErrorTrap implements backend.Backend.
func (b *simulatedBackend) SetErrorTrap(t simproc.ErrorTrap, onError func(location string)) {
	b.mu.Lock()
	b.onFileError[b.id] = onError
	b.mu.Unlock()
	_, _ = b.call(request{Do: doErrorTrap, Node: b.id, ErrorTrap: t}) // cannot fail
}

// Settle implements backend.Backend. The host has already reverted the writes in CutPower.
func (b *simulatedBackend) Settle(f world.DiskFault) (target.LostWrites, error) {
	lost := uint64(b.lost)
	b.lost = 0
	b.log.NotePowerLoss(lost, b.lostFiles, b.unforgiven)
	b.InjectDiskFault(f)
	return target.LostWrites{Count: lost, Unit: "write"}, nil
}

func (b *simulatedBackend) InjectDiskFault(f world.DiskFault) {
	_, _ = b.call(request{Do: doDisk, Node: b.id, Disk: f}) // cannot fail
}

// SlowDown implements backend.Backend.
func (b *simulatedBackend) SlowDown(part world.SlowPart, limit time.Duration) {
	_, _ = b.call(request{Do: doSlowDown, Node: b.id, Part: part, Limit: limit}) // cannot fail
}

// TakeAffectedCalls implements backend.Backend.
func (b *simulatedBackend) TakeAffectedCalls() uint64 {
	resp, _ := b.call(request{Do: doCountCalls, Node: b.id}) // cannot fail
	return resp.AffectedCalls
}

// SetClock implements backend.Backend. The clock belongs to the simulated node, so a jump succeeds even if
// no process is running.
func (b *simulatedBackend) SetClock(_ backend.Program, ahead time.Duration) error {
	_, err := b.call(request{Do: doClock, Node: b.id, Ahead: ahead})
	return err
}

func (*simulatedBackend) Close() {}

// simulatedClientsMax bounds the client processes that run at once in simulated time, where each
// occupies one of the world's addresses.
const simulatedClientsMax = 200

// StartClient starts the process of a client on an idle node after the given number of the system's
// nodes. It has the links of site, which is network.Clients or a result of network.Client. Processes cannot
// share pipes in a simulation, so its standard input and output are the returned connection. Calls must not
// overlap, because they could select the same node.
func (s *Conn) StartClient(cmd *exec.Cmd, nodes, site int, stderr io.WriteCloser) (backend.Program, net.Conn, error) {
	harnessIP := simproc.IP(nodes + 1)
	listener, err := net.Listen("tcp", harnessIP+":0")
	if err != nil {
		return nil, nil, err
	}
	defer listener.Close()

	id := s.idleClientNode(nodes)
	if id > nodes+simulatedClientsMax {
		return nil, nil, fmt.Errorf("too many client processes for simulated time (limit %d): lower -clients",
			simulatedClientsMax)
	}

	p := &simulatedProgram{Conn: s, node: id, output: stderr}
	if err := p.launch(cmd, listener.Addr().String(), site); err != nil {
		return nil, nil, err
	}
	conn, err := listener.Accept()
	return p, conn, err
}

// idleClientNode returns the first ID after those of the system's nodes that runs no process. It skips
// network.Clients, which the host takes for the node of the harness.
func (s *Conn) idleClientNode(nodes int) int {
	s.mu.Lock()
	defer s.mu.Unlock()
	id := nodes + 1
	for s.running[id] != nil || id == network.Clients {
		id++
	}
	return id
}

// simulatedNetwork implements network.Network in the simulation.
//
// Each node has its own address, so it listens on the address that it advertises. The world
// outlives the network, so there is nothing to close.
type simulatedNetwork struct{ *Conn }

// Network returns the network of the simulation.
func (s *Conn) Network() network.Network { return simulatedNetwork{s} }

func (simulatedNetwork) Listen(node, port int) string {
	return net.JoinHostPort(simproc.IP(node), fmt.Sprint(port))
}

func (n simulatedNetwork) Addr(node, port int) string { return n.Listen(node, port) }

func (simulatedNetwork) Start(_ int, _ *exec.Cmd, start func() error) error { return start() }

func (n simulatedNetwork) Set(from, to int, l world.Link) error {
	_, err := n.call(request{Do: doLink, Node: from, To: to, Link: l})
	return err
}

func (n simulatedNetwork) Effects(from, to int) world.LinkEffects {
	resp, _ := n.call(request{Do: doCount, Node: from, To: to}) // cannot fail
	return resp.Counts
}

func (simulatedNetwork) Close() error { return nil }
