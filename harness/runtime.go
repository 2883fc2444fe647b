package harness

import (
	"time"

	"ordeal/world"
	"ordeal/world/sim"
)

// Runtime is where a trial takes place: a world with a clock, simulated or real.
type Runtime interface {
	// Now is the time since the world began.
	Now() world.Time
	// RunWhile lets time pass while cond holds, up to limit at the latest, and says whether cond stopped holding.
	RunWhile(cond func() bool, limit world.Time) bool
	// Go starts a proc. Procs take turns: between two calls of its Proc no other one runs, so they may share memory,
	// with each other and with cond of RunWhile.
	Go(node world.NodeID, name string, f func(world.Proc))
	// GoBlocking starts a proc that takes no turns, for what may block the thread that it runs on, such as starting a
	// process. What it shares with others it touches in turn.
	GoBlocking(node world.NodeID, name string, f func(p world.Proc, turn func(func())))
}

// Simulated is the stage of a simulated world.
func Simulated(w *sim.World) Runtime { return simStage{w} }

type simStage struct{ *sim.World }

// GoBlocking implements Stage. In a simulated world nothing blocks.
func (s simStage) GoBlocking(node world.NodeID, name string, f func(world.Proc, func(func()))) {
	s.Go(node, name, func(p world.Proc) { f(p, func(do func()) { do() }) })
}

// Outside runs f, which waits for something that is not of the world, such as a socket, on behalf of a proc: in wall
// time the other procs go on meanwhile. Package process wraps the requests of clients in it. Simulated worlds know no
// outside: f then simply runs, and should not wait.
func Outside(p world.Proc, f func()) {
	if o, ok := p.(interface{ outside(func()) }); ok {
		o.outside(f)
		return
	}
	f()
}

// pollEvery is how often RunWhile of a real world looks.
const pollEvery = 2 * time.Millisecond
