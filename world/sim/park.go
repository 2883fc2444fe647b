package sim

import (
	"time"

	"ordeal/world"
)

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
