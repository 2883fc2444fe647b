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
