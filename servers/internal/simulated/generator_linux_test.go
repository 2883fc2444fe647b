package simulated

import (
	"fmt"
	"math/rand/v2"
	"slices"

	"ordeal/internal/xslices"
)

const (
	stepsMax = 60
	// endsMax keeps the connections few, so that each gets many calls.
	endsMax = 3
	// serverNode has the listener.
	serverNode = 1
)

// layout specifies how a client reaches the listener.
type layout struct {
	network, address string
	clientNode       int
}

// layouts repeats its elements by their importance.
var layouts = []layout{
	{"tcp", "@1", 2}, {"tcp", "@1", 2}, {"tcp", "@1", 2},
	{"tcp", "127.0.0.1:7000", 1}, {"tcp", "@1", 1},
	{"unix", "socket", 1},
	{"udp", "@1", 2}, {"udp", "127.0.0.1:7000", 1},
}

// The calls that need nothing but an open socket, repeated by their importance.
var (
	commonCalls = []string{
		"read %s 2", "read %s 100", "read %s 100", "peek %s", "peer %s",
		"write %s abc", "write %s defg", "writev %s hi jk", "write-zeros %s 0",
	}
	streamCalls   = append([]string{"close-write %s", "linger-0 %s"}, commonCalls...)
	datagramCalls = append([]string{"write-zeros %s 65508"}, commonCalls...)
)

// end is one end of a connection.
type end struct {
	node int
	name string
	// peer is nil until the connection has been accepted.
	peer      *end
	readsDone bool
}

// generator chooses each action by the results of the earlier ones. It knows which sockets exist, but
// not how they behave.
type generator struct {
	layout
	bed   *simulatedBed
	rng   *rand.Rand
	steps []step

	up, stopped map[int]bool
	listening   bool
	// open holds the ends that have not been closed, and queued the dialers that wait for accept.
	open, queued []*end
}

// generate performs random actions in simulated time.
func generate(bed *simulatedBed, seed uint64) []step {
	g := &generator{bed: bed, rng: rand.New(rand.NewPCG(seed, 0)), up: map[int]bool{}, stopped: map[int]bool{}}
	g.layout = layouts[seed%uint64(len(layouts))]
	for len(g.steps) < stepsMax {
		node := []int{serverNode, g.clientNode}[g.rng.IntN(2)]
		switch percent := g.rng.IntN(100); {
		case percent < 15:
			g.recover(node)
		case percent < 20 && g.up[node] && g.clientNode != serverNode:
			g.disturb(node)
		case percent < 40 && g.runs(serverNode):
			g.serve()
		case percent < 45 && g.runs(g.clientNode) && len(g.open) < endsMax && (g.listening || g.oneIn(4)):
			g.dial()
		case len(g.open) > 0:
			g.use(g.open[g.rng.IntN(len(g.open))])
		}
	}
	return g.steps
}

// do performs an action, and reports whether it has succeeded.
func (g *generator) do(node int, call string, args ...any) bool {
	action := fmt.Sprint(node, " ", fmt.Sprintf(call, args...))
	observed := g.bed.observe(action)
	g.steps = append(g.steps, step{action: action, observed: observed})
	return observed == succeeded
}

func (g *generator) oneIn(n int) bool { return g.rng.IntN(n) == 0 }

func (g *generator) runs(node int) bool { return g.up[node] && !g.stopped[node] }

func (g *generator) recover(node int) {
	if !g.up[node] {
		g.do(node, "start")
	} else if g.stopped[node] {
		g.do(node, "continue")
	}
	g.up[node], g.stopped[node] = true, false
}

// disturb stops or ends a process.
func (g *generator) disturb(node int) {
	switch {
	case g.oneIn(2):
		g.stopped[node] = g.do(node, "stop")
		return
	case len(g.open) == 0: // no peer would notice
		return
	case g.stopped[node] || g.oneIn(2):
		g.do(node, "kill")
	default:
		g.do(node, "exit")
	}
	g.up[node] = false
	g.listening = g.listening && node != serverNode
	g.open = slices.DeleteFunc(g.open, func(e *end) bool { return e.node == node })
}

// serve makes a call for the listener.
func (g *generator) serve() {
	switch {
	case !g.listening:
		g.listening = g.do(serverNode, "listen l %s %s %d", g.network, g.address, g.rng.IntN(3))
		g.queued = nil
	case len(g.queued) == 0 && !g.oneIn(10):
	case g.oneIn(6):
		g.listening = !g.do(serverNode, "close l")
	case g.network == "udp":
		g.do(serverNode, "reflect l")
	default:
		e := &end{node: serverNode, name: fmt.Sprint("s", len(g.steps))}
		// The comparison will report a connection without a dialer.
		if g.do(serverNode, "accept l %s", e.name) && len(g.queued) > 0 {
			e.peer, g.queued = g.queued[0], g.queued[1:]
			e.peer.peer = e
			g.open = append(g.open, e)
		}
	}
}

func (g *generator) dial() {
	e := &end{node: g.clientNode, name: fmt.Sprint("c", len(g.steps))}
	if g.do(e.node, "dial %s %s %s", e.name, g.network, g.address) {
		g.open = append(g.open, e)
		g.queued = append(g.queued, e)
	}
}

// use makes a call for one end of a connection.
func (g *generator) use(e *end) {
	switch {
	case !g.runs(e.node):
	case g.oneIn(10):
		g.close(e)
	case g.network == "udp":
		g.do(e.node, datagramCalls[g.rng.IntN(len(datagramCalls))], e.name)
	case g.oneIn(25):
		g.do(e.node, "close-read %s", e.name)
		e.readsDone = true
	case g.oneIn(25) && slices.Contains(g.open, e.peer):
		g.fill(e)
	default:
		g.do(e.node, streamCalls[g.rng.IntN(len(streamCalls))], e.name)
	}
}

// fill writes until the buffers are full. Their size varies, so the peer then gets rid of all data.
func (g *generator) fill(e *end) {
	g.do(e.node, "fill %s", e.name)
	g.recover(e.peer.node)
	if e.peer.readsDone || g.oneIn(2) {
		g.close(e.peer)
	} else {
		g.do(e.peer.node, "drain %s", e.peer.name)
	}
}

func (g *generator) close(e *end) {
	g.do(e.node, "close %s", e.name)
	g.open = xslices.Without(g.open, e)
}
