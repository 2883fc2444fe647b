package simulated

import (
	"encoding/json"
	"fmt"
	"io"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/servers/internal/backend"
	"ordeal/servers/internal/network"
	"ordeal/servers/internal/serverlog"
	"ordeal/simproc"
	"ordeal/world"
)

// A testbed has the nodes 1 and 2, which run testdata/probe in simulated or in real time.
type testbed interface {
	// apply starts a probe or injects a fault.
	apply(r request)
	// send sends a line to a probe, and receive waits for its next line.
	send(node int, line string)
	receive(node int) string
	awaitExit(node int)
	// address returns the address of a node's probePort.
	address(node int) string
}

const (
	probePort = 7000
	// responseTimeout bounds the real wait for a probe, whose calls have shorter timeouts.
	responseTimeout = 2 * time.Minute
)

// The observations that the tests interpret.
const (
	succeeded = "ok"
	timedOut  = "timeout"
)

var signalsByAction = map[string]syscall.Signal{
	"terminate": syscall.SIGTERM, "stop": syscall.SIGSTOP, "continue": syscall.SIGCONT,
}

// perform returns the observation of an action, which is a node's ID followed by a fault or a call of
// the probe. "@1" and "@2" stand for the nodes' addresses.
func perform(t *testing.T, bed testbed, action string, timeout time.Duration) string {
	id, call, _ := strings.Cut(action, " ")
	verb, argument, _ := strings.Cut(call, " ")
	node, err := strconv.Atoi(id)
	require.NoError(t, err)
	switch verb {
	case "ends":
		bed.awaitExit(node)
	case "exit", "panic":
		bed.send(node, fmt.Sprintln(timeout, call))
		bed.awaitExit(node)
	case "kill":
		bed.apply(request{Do: doSignal, Node: node, Signal: int(syscall.SIGKILL)})
		bed.awaitExit(node)
	case "terminate", "stop", "continue":
		bed.apply(request{Do: doSignal, Node: node, Signal: int(signalsByAction[verb])})
	case doCutPower, doLink, doDisk, doClock, doErrorTrap:
		r, err := parseFault(node, verb, argument)
		require.NoError(t, err)
		bed.apply(r)
	case doStart:
		bed.apply(request{Do: doStart, Node: node})
		return bed.receive(node)
	default:
		addresses := strings.NewReplacer("@1", bed.address(1), "@2", bed.address(2))
		bed.send(node, fmt.Sprintln(timeout, addresses.Replace(call)))
		return bed.receive(node)
	}
	return succeeded
}

// parseFault returns the request of a type.
func parseFault(node int, do, argument string) (r request, err error) {
	r = request{Do: do, Node: node, To: otherNode(node)}
	switch do {
	case doLink:
		err = json.Unmarshal([]byte(argument), &r.Link)
	case doDisk:
		err = json.Unmarshal([]byte(argument), &r.Disk)
	case doClock:
		r.Ahead, err = time.ParseDuration(argument)
	case doErrorTrap:
		r.ErrorTrap = simproc.ErrorTrap{Trap: simproc.Trap{Ops: simproc.Syncs, Odds: 1}, Errno: syscall.EIO}
	}
	return r, err
}

func otherNode(node int) int { return 3 - node }

// simulatedBed passes its requests to a Host, as the harness process does.
type simulatedBed struct {
	t     *testing.T
	host  *Host
	probe string
	// ports holds the port on which each probe receives calls, and responses its unread line.
	ports     map[*simproc.Node]int
	responses map[*simproc.Node]string
	// pause is the time between two actions.
	pause time.Duration
}

// patience is the timeout of a call in simulated time.
const patience = 2 * time.Second

func newSimulatedBed(t *testing.T, probe string, seed uint64) *simulatedBed {
	w, err := simproc.New(simproc.Config{Seed: seed, Dir: t.TempDir()})
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, w.Close()) })
	b := &simulatedBed{t: t, probe: probe, ports: map[*simproc.Node]int{}, responses: map[*simproc.Node]string{}}
	b.pause = patience
	b.host = NewHost(w, HostConfig{Nodes: []string{"n1", "n2"}})
	w.Serve(func(from *simproc.Node, port int, line []byte) {
		b.ports[from] = port
		b.responses[from] = strings.TrimSpace(string(line))
	})
	return b
}

// observe performs an action, and lets all of its packets arrive.
func (b *simulatedBed) observe(action string) string {
	observed := perform(b.t, b, action, patience)
	require.NoError(b.t, b.host.world.Run(b.pause))
	return observed
}

func (b *simulatedBed) apply(r request) {
	r.Path, r.Args = b.probe, []string{simproc.HostAddr}
	r.ErrorTrap.Dir = b.host.node(r.Node).Dir()
	require.NoError(b.t, b.host.do(r, new(response)))
}

func (b *simulatedBed) send(node int, line string) {
	n := b.host.node(node)
	n.Send(b.ports[n], []byte(line))
}

func (b *simulatedBed) receive(node int) string {
	n := b.host.node(node)
	defer delete(b.responses, n)
	b.runWhile(func() bool { return b.responses[n] == "" })
	return b.responses[n]
}

func (b *simulatedBed) awaitExit(node int) { b.runWhile(b.host.node(node).Up) }

func (b *simulatedBed) runWhile(condition func() bool) {
	done, err := b.host.world.RunWhile(condition, 3*time.Hour)
	require.NoError(b.t, err)
	require.True(b.t, done, "the probe does not react")
}

func (*simulatedBed) address(node int) string { return simulatedNetwork{}.Addr(node, probePort) }

// realBed uses the backends and the network of a run in real time.
type realBed struct {
	t *testing.T
	linux
	nodes map[int]*realNode
}

type realNode struct {
	*backend.Local
	dir string
	log *serverlog.Log
	// program is nil while no probe runs.
	program   backend.Program
	calls     io.Writer
	responses chan string
}

func newRealBed(t *testing.T, l linux) *realBed {
	b := &realBed{t: t, linux: l, nodes: map[int]*realNode{1: {}, 2: {}}}
	for id, n := range b.nodes {
		var err error
		n.dir = t.TempDir()
		n.log, err = serverlog.Create(t.TempDir(), "probe", func() world.Time { return 0 })
		require.NoError(t, err)
		n.log.OnLine = func(line string) {
			select {
			case n.responses <- line:
			default: // the rest of a panic
			}
		}
		n.Local, err = backend.NewLocal(backend.LocalConfig{
			ID: id, Dir: n.dir, Net: l.net, Log: n.log, Disks: l.hasAllFaults, Clocks: l.hasAllFaults,
		})
		require.NoError(t, err)
	}
	return b
}

// close leaves the network healthy and unused.
func (b *realBed) close() {
	for id, n := range b.nodes {
		require.NoError(b.t, b.net.Set(id, otherNode(id), world.Link{}))
		b.kill(id)
		n.Close()
		n.log.Close()
	}
}

func (b *realBed) kill(node int) {
	if p := b.nodes[node].program; p != nil {
		p.Signal(syscall.SIGKILL)
		b.awaitExit(node)
	}
}

func (b *realBed) apply(r request) {
	var err error
	switch n := b.nodes[r.Node]; r.Do {
	case doStart:
		cmd := exec.Command(b.probe)
		cmd.Dir = n.dir
		n.responses = make(chan string, 1)
		n.calls, err = cmd.StdinPipe()
		require.NoError(b.t, err)
		n.program, err = n.Start(cmd)
	case doSignal:
		n.program.Signal(syscall.Signal(r.Signal))
	case doCutPower:
		n.CutPower(n.program, world.DiskFault{}, time.Now)
		b.kill(r.Node)
		_, err = n.Settle(world.DiskFault{})
	case doLink:
		err = b.net.Set(r.Node, r.To, r.Link)
	case doDisk:
		n.InjectDiskFault(r.Disk)
	case doErrorTrap:
		n.SetErrorTrap(r.ErrorTrap, func(string) {})
	case doClock:
		err = n.SetClock(n.program, r.Ahead)
	}
	require.NoError(b.t, err)
}

func (b *realBed) send(node int, line string) {
	_, err := io.WriteString(b.nodes[node].calls, line)
	require.NoError(b.t, err)
}

func (b *realBed) receive(node int) string {
	select {
	case line := <-b.nodes[node].responses:
		return line
	case <-time.After(responseTimeout):
		return "no response"
	}
}

func (b *realBed) awaitExit(node int) {
	b.nodes[node].program.Wait()
	b.nodes[node].program = nil
}

func (b *realBed) address(node int) string { return b.net.Addr(node, probePort) }

// newNetwork returns a network of namespaces, in which no other test can take a port.
func newNetwork(t *testing.T) network.Network {
	net, err := network.NewNamespaces()
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, net.Close()) })
	for node := 1; node <= 2; node++ {
		// Linux refuses only one datagram per second. If that limit stays, the slowest pace respects it.
		_ = net.Start(node, exec.Command("none"), func() error {
			return os.WriteFile("/proc/sys/net/ipv4/icmp_ratemask", []byte("0"), 0)
		})
	}
	return net
}
