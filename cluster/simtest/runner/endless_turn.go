package runner

import (
	"fmt"
	"runtime/debug"
	"time"

	"ordeal/world/sim"
)

// turnSeconds is how long a turn of a simulated node may take on our clock. Most take microseconds.
const turnSeconds = 30

// watchTurns ends this process when a node's turn does not end, as nothing in it can stop a loop. The run is a FAIL then,
// and the stacks say where the loop is.
func watchTurns() {
	for stuck := (stuckTurn{}); ; time.Sleep(time.Second) {
		if stuck.see(sim.Turns()) {
			debug.SetTraceback("all")
			panic(fmt.Sprintf("a node loops: its turn has not ended for %d s", turnSeconds))
		}
	}
}

// stuckTurn looks at the number of turns once a second.
type stuckTurn struct {
	last  uint64
	times int
}

// see says whether the same turn has been under way for too long.
func (s *stuckTurn) see(turns uint64) bool {
	if turns%2 == 0 || turns != s.last {
		s.last, s.times = turns, 0
		return false
	}
	s.times++
	return s.times >= turnSeconds
}
