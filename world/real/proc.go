package real

import (
	"context"
	"fmt"
	"hash/fnv"
	"math/rand/v2"
	"runtime"
	"sync"
	"time"

	"ordeal/internal/framing"
	"ordeal/world"
)

// procSet holds the procs of a world and the links of their nodes. Procs on one node share its
// links.
type procSet struct {
	// ctx is canceled by Shutdown, which makes procs exit at their next Sleep or Call.
	ctx    context.Context
	cancel context.CancelFunc
	wg     sync.WaitGroup

	// mu guards links, and orders the start of a proc with the cancellation of ctx.
	mu    sync.Mutex
	links map[world.NodeID]*linkSet
}

// stopProcs stops the procs, waits for them and closes their links.
func (w *World) stopProcs() {
	s := &w.procs
	// Cancel under the lock, so that no proc starts between the cancellation and the wait.
	s.mu.Lock()
	s.cancel()
	s.mu.Unlock()
	w.resetLocalCalls()
	s.wg.Wait()
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, l := range s.links {
		l.close()
	}
}

// Go runs f on a new goroutine. After Shutdown, f's next Sleep or Call does not return: the
// goroutine exits and runs its deferred calls. Go does nothing if the world is already shut down.
func (w *World) Go(node world.NodeID, name string, f func(world.Proc)) {
	s := &w.procs
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.ctx.Err() != nil {
		return
	}
	links, ok := s.links[node]
	if !ok {
		links = newLinkSet(w, node)
		s.links[node] = links
	}
	h := fnv.New64a()
	h.Write([]byte(name))
	// The constant separates the random streams of procs from those of actors on the same node.
	const procStreams = 1 << 32
	p := &proc{
		w:     w,
		node:  node,
		links: links,
		rand:  newRand(w.cfg.Seed, node, h.Sum64(), procStreams),
		local: &call{done: make(chan callResult, 1)},
	}
	s.wg.Go(func() { f(p) })
}

// Wait returns when every proc has returned. It must not be called from a proc.
func (w *World) Wait() { w.procs.wg.Wait() }

// proc implements world.Proc on a goroutine.
type proc struct {
	w     *World
	node  world.NodeID
	links *linkSet
	rand  *rand.Rand
	// local is reused for the proc's local calls, of which it has one at a time.
	local *call
}

var _ world.Proc = (*proc)(nil)

// Now implements world.Proc.
func (p *proc) Now() world.Time { return p.w.Now() }

// Rand implements world.Proc.
func (p *proc) Rand() *rand.Rand { return p.rand }

// Sleep implements world.Proc.
func (p *proc) Sleep(d time.Duration) {
	select {
	case <-time.After(d):
	case <-p.w.procs.ctx.Done():
		runtime.Goexit()
	}
}

// Call implements world.Proc. A request that is too large or finds the link's queue full fails with
// ErrRefused. A request over a cut link is dropped, so that the call times out.
func (p *proc) Call(to world.Addr, request []byte, timeout time.Duration) ([]byte, error) {
	f := frame{kind: framing.Request, toActor: to.Actor, payload: request}
	if f.size() > p.w.cfg.FrameBytesMax {
		return nil, fmt.Errorf("%w: a request of %d bytes exceeds FrameBytesMax, %d",
			world.ErrRefused, f.size(), p.w.cfg.FrameBytesMax)
	}
	if inc, isLocal := p.w.localIncarnation(to.Node); isLocal {
		return p.callLocal(inc, to, request, timeout)
	}

	t := time.NewTimer(timeout)
	defer t.Stop()
	c := &call{done: make(chan callResult, 1)}
	link := p.links.linkTo(to.Node)
	if !p.w.isCut(p.node, to.Node) {
		if queued := link.q.put(outgoing{frame: f, call: c}); !queued {
			p.w.refused.Add(1)
			return nil, fmt.Errorf("%w: the queue to node %d is full", world.ErrRefused, to.Node)
		}
	}
	select {
	case r := <-c.done:
		return r.reply, r.err
	case <-t.C:
		link.abandon(c)
		return nil, world.ErrTimeout
	case <-p.w.procs.ctx.Done():
		runtime.Goexit()
		panic("unreachable")
	}
}

// Fork implements world.Forker.
func (p *proc) Fork(n int, f func(i int, p world.Proc)) {
	var wg sync.WaitGroup
	for i := range n {
		child := *p
		child.rand = newRand(p.rand.Uint64(), p.node, 0, 0)
		child.local = &call{done: make(chan callResult, 1)}
		wg.Go(func() { f(i, &child) })
	}
	wg.Wait()
	p.exitIfShutDown()
}

// exitIfShutDown exits the proc's goroutine if the world is shut down.
func (p *proc) exitIfShutDown() {
	if p.w.procs.ctx.Err() != nil {
		runtime.Goexit()
	}
}
