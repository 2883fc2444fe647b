package sim

import (
	"fmt"
	"iter"
	"math/rand/v2"
	"runtime/debug"
	"time"

	"ordeal/world"
)

// proc implements world.Proc as a coroutine that the event loop resumes and that parks while it
// waits.
type proc struct {
	w    *World
	id   uint64 // index in World.procs, plus 1
	node *node
	name string
	// rng depends only on the seed, the node, the name and the number of earlier procs with that
	// name.
	rng *rand.Rand
	// source is the generator behind rng.
	source *rand.PCG
	body   func(world.Proc)
	// parent is the proc that has started this one with Parallel, or nil.
	parent *proc

	next  func() (struct{}, bool) // runs the proc until it parks; nil before it starts
	stop  func()                  // terminates the parked proc
	yield func(struct{}) bool     // parks the proc

	// call is the outstanding call, or zero.
	call call
	// calls counts the proc's calls, and forms the low bits of their IDs.
	calls     uint64
	timeoutAt world.Time // time of the earliest valid timeout event, or never
	result    []byte     // reply to the last call
	// err is the error of the last call.
	err error
}

var _ world.Proc = (*proc)(nil)

// stopSignal is the panic value that unwinds a proc when the world closes.
type stopSignal struct{}

// ProcPanic is the value that Run panics with when a proc panics. It preserves the coroutine's
// stack, which would otherwise be lost.
type ProcPanic struct {
	Proc  string // name and node
	Value any    // the original panic value
	Stack string // the proc's stack at the panic
}

// Error includes the stack, so that the runtime prints it.
func (p ProcPanic) Error() string {
	return fmt.Sprintf("proc %s: %v\n\n%s", p.Proc, p.Value, p.Stack)
}

// Go starts a proc, which first runs when the event loop reaches it, at the current virtual time.
// Procs with the same node and name have different random sources. A proc represents an external
// client and keeps running if its node crashes.
func (w *World) Go(id world.NodeID, name string, f func(world.Proc)) {
	w.mustNotStep("Go")
	home := w.node(id)
	ordinal := home.procCounts[name]
	home.procCounts[name]++
	p := &proc{
		w:         w,
		id:        uint64(len(w.procs)) + 1,
		node:      home,
		name:      name,
		body:      f,
		timeoutAt: never,
		source:    newSource(w.cfg.Seed, "proc "+name, uint64(id), ordinal),
	}
	p.rng = rand.New(p.source)
	w.procs = append(w.procs, p)
	w.queue.push(w.now, &event{kind: KindStart, to: home, actor: procActor, ref: p.id})
}

// resume runs a proc until it parks or ends.
func (w *World) resume(p *proc) {
	if p.next == nil {
		p.next, p.stop = iter.Pull(p.run)
	}
	w.current = p
	_, parked := p.next()
	w.current = nil
	if !parked {
		w.procs[p.id-1] = nil
	}
}

// run is the body of the coroutine.
func (p *proc) run(yield func(struct{}) bool) {
	p.yield = yield
	defer func() {
		switch r := recover(); r.(type) {
		case nil, stopSignal:
			// The proc returned, or the world has closed.
		default:
			panic(ProcPanic{Proc: p.String(), Value: r, Stack: string(debug.Stack())})
		}
	}()
	p.body(p)
}

// park blocks until the next resume.
func (p *proc) park() {
	if !p.yield(struct{}{}) {
		panic(stopSignal{})
	}
}

// mustBeRunning unwinds a proc whose deferred calls use it after the world has closed. It panics if
// p is used outside the function that received it.
func (p *proc) mustBeRunning(op string) {
	if p.w.closed {
		panic(stopSignal{})
	}
	if p.w.current != p {
		panic(fmt.Sprintf("sim: %s of proc %s called from outside that proc", op, p))
	}
}

// acting returns the running proc if p has started it with Parallel, and otherwise p.
func (p *proc) acting() *proc {
	if current := p.w.current; current != nil && current.parent == p {
		return current
	}
	return p
}

func (p *proc) addr() world.Addr { return world.Addr{Node: p.node.id, Actor: procActor} }

// String returns the proc's name and node.
func (p *proc) String() string { return fmt.Sprintf("%s on node %d", p.name, p.node.id) }

// Now implements world.Proc.
func (p *proc) Now() world.Time { return p.w.now }

// Rand implements world.Proc.
func (p *proc) Rand() *rand.Rand { return p.rng }

// RandSource returns the generator behind Rand, so that a script can save and restore its state.
func (p *proc) RandSource() *rand.PCG { return p.source }

// Sleep implements world.Proc.
func (p *proc) Sleep(d time.Duration) {
	p = p.acting()
	p.mustBeRunning("Sleep")
	p.w.queue.push(p.w.timeAfter(d), &event{kind: KindWake, to: p.node, actor: procActor, ref: p.id})
	p.park()
}

// Call implements world.Proc.
func (p *proc) Call(to world.Addr, request []byte, timeout time.Duration) ([]byte, error) {
	p = p.acting()
	p.mustBeRunning("Call")
	w := p.w
	id := p.nextCallID()
	target := w.node(to.Node)
	p.call = call{id: id, to: target, deadline: w.timeAfter(timeout)}
	w.scheduleTimeout(p)
	w.transmit(&event{
		kind:    KindRequest,
		src:     p.node,
		to:      target,
		actor:   to.Actor,
		from:    p.addr(),
		ref:     uint64(p.call.id),
		payload: request,
		sum:     w.payloadHash(request),
	})
	p.park()

	reply, err := p.result, p.err
	p.result, p.err = nil, nil
	return reply, err
}

// Current returns the running proc. It panics if called outside a proc.
func (w *World) Current() world.Proc {
	if w.current == nil {
		panic("sim: no proc is running")
	}
	return w.current
}

// Park blocks the running proc until Wake is called or timeout elapses.
func (w *World) Park(timeout time.Duration) {
	p := w.Current().(*proc)
	p.mustBeRunning("Park")
	// A call without a callee ends only by its timeout or by Wake.
	id := p.nextCallID()
	p.call = call{id: id, deadline: w.timeAfter(timeout)}
	w.scheduleTimeout(p)
	p.park()
}

// Wake resumes a proc that is blocked in Park, at the current virtual time. It has no effect on
// other procs.
func (w *World) Wake(parked world.Proc) {
	w.mustNotStep("Wake")
	if p := parked.(*proc); p.call.id != 0 && p.call.to == nil {
		p.call = call{}
		w.queue.push(w.now, &event{kind: KindWake, to: p.node, actor: procActor, ref: p.id})
	}
}

// Fork implements world.Forker.
func (p *proc) Fork(n int, f func(i int, p world.Proc)) {
	p.w.Parallel(n, func(i int) { f(i, p) })
}

// Parallel calls f with each number below n, in new procs on the node of the running proc, and blocks until
// all calls have returned. They may use that proc as if it were their own.
func (w *World) Parallel(n int, f func(i int)) {
	parent := w.Current().(*proc)
	running := n
	for i := range n {
		w.Go(parent.node.id, parent.name+" part", func(p world.Proc) {
			p.(*proc).parent = parent
			f(i)
			running--
			if running == 0 {
				w.queue.push(w.now, &event{kind: KindWake, to: parent.node, actor: procActor, ref: parent.id})
			}
		})
	}
	if n > 0 {
		parent.park()
	}
}
