package process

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

	"ordeal/harness/simproc"
	"ordeal/nemesis"
	"ordeal/world"
)

// simulatedBackend is a node of the simulation.
type simulatedBackend struct {
	*simulation
	node *Node
	log  *nodeLog
	// lost is the number of writes lost in the last power cut.
	lost int
}

// simulatedProgram is a process in the simulation, of either a node or a client.
type simulatedProgram struct {
	*simulation
	// node is the ID of the simulated node that runs the process.
	node int
	// output receives the standard output and error, and is closed at the exit.
	output io.WriteCloser
	// ended receives the exit status.
	ended chan string
	// logged waits until all output is in the node's log.
	logged sync.WaitGroup
}

// start implements backend. The output passes through a pipe, so that the log splits it into lines
// as it does in real time.
func (b *simulatedBackend) start(cmd *exec.Cmd) (program, error) {
	r, w := io.Pipe()
	p := &simulatedProgram{simulation: b.simulation, node: b.node.ID, output: w}
	p.logged.Go(func() { b.log.read(r) })
	err := p.start(cmd, "")
	return p, err
}

// start starts a command on the program's node. stdio is simproc.Command.Stdio.
func (p *simulatedProgram) start(cmd *exec.Cmd, stdio string) error {
	p.mu.Lock()
	// Register first, because output may arrive before the response.
	p.running[p.node] = p
	p.ended = make(chan string, 1)
	p.mu.Unlock()
	_, err := p.call(request{
		Do:    doStart,
		Node:  p.node,
		Path:  cmd.Path,
		Args:  cmd.Args[1:],
		Env:   cmd.Env,
		Dir:   cmd.Dir,
		Stdio: stdio,
	})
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
		end := slow.Add(powerCutTimeout)
		for time.Now().Before(end) && !acked().After(slow) {
			time.Sleep(powerCutPollInterval)
		}
	}
	resp, _ := b.call(request{Do: doCutPower, Node: b.node.ID}) // cannot fail
	b.lost = resp.Lost
	for i, file := range resp.LostFiles {
		resp.LostFiles[i] = strings.TrimPrefix(file, b.node.Dir+"/")
	}
	b.log.noteLostFiles(resp.LostFiles)
}

// awaitTrap implements backend. The path in its result is relative to the node's directory.
func (b *simulatedBackend) awaitTrap(ctx context.Context, t simproc.Trap) (location string) {
	fired := make(chan string, 2) // the trap that this one replaces may trigger too
	b.mu.Lock()
	if t.Hold > 0 {
		b.holds[b.node.ID] = fired
	} else {
		b.traps[b.node.ID] = fired
	}
	b.mu.Unlock()
	_, _ = b.call(request{Do: doTrap, Node: b.node.ID, Trap: t}) // cannot fail
	select {
	case location = <-fired:
	case <-ctx.Done():
		_, _ = b.call(request{Do: doTrap, Node: b.node.ID}) // removes the trap
		if len(fired) > 0 {                                 // the trap has triggered meanwhile
			location = <-fired
		}
	}
	return strings.Replace(location, b.node.Dir+"/", "", 1)
}

// usage returns the resources that the process of a node uses.
func (s *simulation) usage(ctx context.Context, n *Node) (simproc.Usage, error) {
	reported := make(chan simproc.Usage, 1)
	s.mu.Lock()
	s.usages[n.ID] = reported
	s.mu.Unlock()
	_, _ = s.call(request{Do: doUsage, Node: n.ID}) // cannot fail
	select {
	case u := <-reported:
		return u, nil
	case <-ctx.Done():
		return simproc.Usage{}, fmt.Errorf("%s is not running", n.Name)
	}
}

// settle implements backend. The host has already reverted the writes in cutPower.
func (b *simulatedBackend) settle(f world.DiskFault) (nemesis.LostWrites, error) {
	b.injectDiskFault(f)
	return nemesis.LostWrites{Count: uint64(b.lost), Unit: "write"}, nil
}

func (b *simulatedBackend) injectDiskFault(f world.DiskFault) {
	_, _ = b.call(request{Do: doDisk, Node: b.node.ID, Disk: f}) // cannot fail
}

// heal implements backend.
func (b *simulatedBackend) heal() (touched uint64) {
	resp, _ := b.call(request{Do: doHealDisk, Node: b.node.ID}) // cannot fail
	return resp.AffectedCalls
}

// setClock implements backend. The clock belongs to the simulated node, so a jump succeeds even if
// no process is running.
func (b *simulatedBackend) setClock(_ program, ahead time.Duration) error {
	_, err := b.call(request{Do: doClock, Node: b.node.ID, Ahead: ahead})
	return err
}

func (*simulatedBackend) close() {}

// simulatedNetwork implements network.Network in the simulation.
//
// Each node has its own address, so it listens on the address that it advertises. The world
// outlives the network, so there is nothing to close.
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
	resp, _ := n.call(request{Do: doCount}) // cannot fail
	return resp.Counts
}

func (simulatedNetwork) Close() error { return nil }
