package real

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"ordeal/internal/framing"
	"ordeal/world"
)

// incarnation is a node from one boot to the next crash: its actors, barriers, listener and
// connections.
type incarnation struct {
	w      *World
	node   world.Node
	cancel context.CancelFunc
	ctx    context.Context // done when the incarnation ends
	// wg counts the goroutines that shutdown waits for.
	wg sync.WaitGroup
	// actors is indexed by actor number, and is fixed before any goroutine starts.
	actors []*actor
	// barriers holds the barriers that wait for the next sync.
	barriers *queue[barrier]
	// syncTime is the sum of the durations of all syncs, in nanoseconds.
	syncTime atomic.Int64
	// links holds the connections that this node has dialed.
	links *linkSet
	ln    net.Listener
	// local holds the open calls from this process.
	local localCalls
	// limiter bounds the connections that ln accepts.
	limiter *ConnLimiter
	// receivingBytes is the size of the long frames that those connections are reading.
	receivingBytes atomic.Int64

	// mu guards conns and lastConnID.
	mu sync.Mutex
	// conns holds the accepted connections that have sent a valid hello, by ID.
	conns      map[uint32]*inbound
	lastConnID uint32
}

// startIncarnation starts a new incarnation: it listens, boots the actors and starts their
// goroutines. boots is the number of the node's earlier incarnations, which varies the actors'
// random sources.
func startIncarnation(w *World, node world.Node, boots uint64) (*incarnation, error) {
	defer w.reportPanic()
	inc := &incarnation{
		w:       w,
		node:    node,
		conns:   make(map[uint32]*inbound),
		local:   localCalls{w: w, open: make(map[uint32]*call)},
		limiter: NewConnLimiter(w.cfg.ConnsMax),
	}
	ln, err := w.listen(node.ID)
	if err != nil {
		return nil, err
	}
	inc.ln = ln
	inc.ctx, inc.cancel = context.WithCancel(context.Background())

	envs := make([]world.Env, node.Actors)
	for i := range envs {
		envs[i] = world.Env{
			Addr:  world.Addr{Node: node.ID, Actor: uint16(i)},
			Rand:  newRand(w.cfg.Seed, node.ID, uint64(i), boots),
			Nonce: rand.Uint64(),
			Usage: func() world.Usage { return inc.usage(i) },
		}
	}
	impls, err := node.Boot(envs)
	if err == nil && len(impls) != node.Actors {
		err = fmt.Errorf("booted %d actors instead of %d", len(impls), node.Actors)
	}
	if err != nil {
		inc.cancel()
		ln.Close()
		err = fmt.Errorf("boot node %d (%s): %w", node.ID, node.Name, err)
		return nil, errors.Join(err, inc.closeDisk())
	}

	inc.barriers = newQueue[barrier](math.MaxInt, math.MaxInt) // each actor bounds its own open barriers
	inc.links = newLinkSet(w, node.ID)
	inc.local.timer = time.AfterFunc(math.MaxInt64, inc.local.expire) // idle until the first call
	for i, impl := range impls {
		a := &actor{inc: inc, addr: envs[i].Addr, impl: impl, inbox: newMailbox(w.cfg.InboxMax)}
		a.wakeTimer = time.NewTimer(math.MaxInt64)
		a.tasks = newQueue[task](math.MaxInt, math.MaxInt) // each actor bounds its own tasks
		inc.actors = append(inc.actors, a)
	}
	for _, a := range inc.actors {
		inc.start(a.run)
		inc.start(func() { a.tasks.drain(inc.ctx.Done(), a.runTasks) })
	}
	inc.start(func() { inc.barriers.drain(inc.ctx.Done(), inc.sync) })
	inc.wg.Go(inc.accept)
	return inc, nil
}

// start runs f, which may use the node's disk, on a new goroutine of the incarnation.
func (inc *incarnation) start(f func()) {
	inc.wg.Go(func() {
		defer inc.w.reportPanic()
		f()
	})
}

// reportPanic passes the value of a panic to Config.Panicked. It must be deferred.
func (w *World) reportPanic() {
	if w.cfg.Panicked == nil {
		return
	}
	if value := recover(); value != nil {
		w.cfg.Panicked(value)
		panic(value)
	}
}

// shutdown stops the incarnation, waits for its goroutines and closes the disk.
func (inc *incarnation) shutdown() error {
	inc.cancel()
	inc.ln.Close()
	for _, a := range inc.actors {
		a.inbox.close()
	}
	inc.links.close()
	inc.local.close()
	inc.wg.Wait()
	return inc.closeDisk()
}

// closeDisk closes the disk that Boot opened, so that the node can boot again.
func (inc *incarnation) closeDisk() error {
	if inc.node.Disk == nil {
		return nil
	}
	if err := inc.node.Disk.Close(); err != nil {
		return fmt.Errorf("close the disk of node %d (%s): %w", inc.node.ID, inc.node.Name, err)
	}
	return nil
}

// send sends a one-way message from one of this node's actors. Messages to the same node bypass the
// network.
func (inc *incarnation) send(from world.Addr, s world.Send) {
	if s.To.Node == inc.node.ID {
		e := world.Event{Kind: world.EventMessage, From: from, Payload: s.Payload}
		if !inc.post(s.To.Actor, e) {
			inc.w.dropped.Add(1)
		}
		return
	}
	f := frame{kind: framing.Message, fromActor: from.Actor, toActor: s.To.Actor, payload: s.Payload}
	inc.mustFit(&f, from, s.To)
	if inc.w.isCut(from.Node, s.To.Node) {
		return
	}
	if queued := inc.links.linkTo(s.To.Node).send(f, s.Slack); !queued {
		inc.w.dropped.Add(1)
	}
}

// reply sends a reply on the connection named by its call ID. If that connection is gone, the call
// has already failed and the reply is dropped.
func (inc *incarnation) reply(from world.Addr, r world.Reply) {
	connID, callID := splitCallID(r.Call)
	f := frame{
		kind:      framing.Reply,
		fromActor: from.Actor,
		toActor:   r.To.Actor,
		call:      uint64(callID),
		payload:   r.Payload,
	}
	inc.mustFit(&f, from, r.To)
	if connID == localConn {
		if !inc.w.isCut(from.Node, r.To.Node) {
			inc.replyLocal(r)
		}
		return
	}
	c := inc.inbound(connID)
	if c == nil {
		inc.w.dropped.Add(1)
		return
	}
	if c.peer != r.To.Node {
		panic(fmt.Sprintf("actor %s replied to %s with call ID %#x, which belongs to node %d",
			from, r.To, r.Call, c.peer))
	}
	if inc.w.isCut(from.Node, r.To.Node) {
		return
	}
	if queued := c.reply(f); !queued {
		inc.w.dropped.Add(1)
	}
}

// mustFit panics if a frame exceeds the size that peers accept. Dropping it would silently lose
// every retransmission too.
func (inc *incarnation) mustFit(f *frame, from, to world.Addr) {
	if f.size() > inc.w.cfg.FrameBytesMax {
		panic(fmt.Sprintf("actor %s sent a frame of %d bytes to %s; FrameBytesMax is %d",
			from, f.size(), to, inc.w.cfg.FrameBytesMax))
	}
}

// post delivers an event to one of the node's actors and reports whether it was accepted.
func (inc *incarnation) post(actor uint16, e world.Event) bool {
	if int(actor) >= len(inc.actors) {
		return false
	}
	return inc.actors[actor].inbox.put(e)
}

// postAndRun is like post, for a caller that has nothing else to do; see actor.runHere.
func (inc *incarnation) postAndRun(actor uint16, e world.Event) bool {
	if int(actor) >= len(inc.actors) || !inc.actors[actor].inbox.add(e) {
		return false
	}
	inc.actors[actor].runHere()
	return true
}

// newRand returns an independent random source for each combination of arguments. owner identifies
// an actor or a proc on the node, and generation separates the sources of one owner.
func newRand(seed uint64, node world.NodeID, owner, generation uint64) *rand.Rand {
	var key [32]byte
	_, _ = binary.Encode(key[:], binary.LittleEndian, []uint64{seed, uint64(node), owner, generation}) // the sizes match
	return rand.New(rand.NewChaCha8(key))
}
