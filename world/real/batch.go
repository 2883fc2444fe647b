package real

import (
	"sync"

	"ordeal/world"
)

// At low load, waking a goroutine costs as much as serving a request. A server therefore runs the turn for
// its requests on the goroutine that has read them, and writes the responses at the end of that turn.

// Batch lets the requests of one goroutine share a turn of the first actor of a local node.
type Batch struct {
	// machine is nil if the node is unknown.
	machine *machine
	// held is the actor between Begin and End, and otherwise nil.
	held *actor
}

// NewBatch returns a Batch that has not begun.
func (w *World) NewBatch(node world.NodeID) *Batch { return &Batch{machine: w.machine(node)} }

// actor returns the actor, or nil while its node is down.
func (b *Batch) actor() *actor {
	if b.machine == nil {
		return nil
	}
	if inc := b.machine.current.Load(); inc != nil {
		return inc.actors[0]
	}
	return nil
}

// Begin keeps new requests from waking the actor. The caller must call End before it blocks. Begin does
// nothing if the batch has already begun.
func (b *Batch) Begin() {
	if b.held != nil {
		return
	}
	if b.held = b.actor(); b.held != nil {
		b.held.inbox.batches.Add(1)
	}
}

// End handles the waiting requests, on the calling goroutine if the actor is idle. It does nothing unless the
// batch has begun.
func (b *Batch) End() {
	a := b.held
	if a == nil {
		return
	}
	b.held = nil
	a.inbox.batches.Add(-1)
	if a.inbox.hasDueRequests() {
		a.runHere()
	}
}

// AfterReplies calls f once the actor has delivered all replies of its turn, or at once if it is not
// delivering any. f must not block. Its argument is set if so many functions are waiting that they should
// leave their work to other goroutines. Unlike the other methods, AfterReplies is safe for concurrent use,
// and in a callback of [World.Start].
func (b *Batch) AfterReplies(f func(isBusy bool)) {
	if a := b.actor(); a == nil || !a.afterReplies.add(f) {
		f(false /* isBusy */)
	}
}

// busyFollowUps is the number of functions from which AfterReplies reports a busy actor.
const busyFollowUps = 4

// followUps holds the functions of Batch.AfterReplies.
type followUps struct {
	// mu guards the following fields.
	mu      sync.Mutex
	isOpen  bool
	waiting []func(isBusy bool)
}

// open makes add accept functions.
func (f *followUps) open() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.isOpen = true
}

// add reports whether run will call a function.
func (f *followUps) add(followUp func(isBusy bool)) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.isOpen {
		f.waiting = append(f.waiting, followUp)
	}
	return f.isOpen
}

// run undoes open, and calls the functions. It must not run concurrently with open.
func (f *followUps) run() {
	f.mu.Lock()
	f.isOpen = false
	f.mu.Unlock()
	for _, followUp := range f.waiting {
		followUp(len(f.waiting) >= busyFollowUps)
	}
	clear(f.waiting)
	f.waiting = f.waiting[:0]
}
