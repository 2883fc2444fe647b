package sim

import (
	"fmt"

	"ordeal/internal/kv/engine"
	"ordeal/internal/kv/event"
	"ordeal/internal/kv/restart"
	"ordeal/world"
)

// A crash leaves a prefix of a node's commits, whatever its log and its tables have each kept: the
// tables are never ahead of the log, and recovery replays the rest. The states that a crash can
// leave are therefore those between two commits. Few crashes of a run fall on the interesting ones,
// so these are loaded without a crash, with the code that a restart uses:
//
//   - each state between two commits of one turn,
//   - each state after a commit that changes a descriptor, a tombstone or a record of the node, and
//   - a sample of the states after a turn that has truncated a log, saved the watermarks or changed
//     a record of PD.
//
// A state is loaded just before the next commit replaces it. It then includes the ingestions and
// excisions in between, which bypass the log.

// One in recordChangesPerLoad states is loaded for the sample described above. Runs with short logs
// compact in most turns.
const recordChangesPerLoad = 16

// crashStates loads the states that a crash of one incarnation of a node could leave.
type crashStates struct {
	sim  *Sim
	node world.NodeID
	bus  *event.Bus
	// load loads an inert copy of the node, or at least the part in the footprint. It returns nil
	// and no error if the node need not start.
	load func(engine.Footprint) (*restart.Twin, error)

	// hasCommitted is set once the incarnation has made a commit.
	hasCommitted bool
	// last is the footprint of its latest commit, and lastAt is the time of that commit.
	last   engine.Footprint
	lastAt world.Time
	// recordChanges counts the commits from which the sample is taken.
	recordChanges int
}

// watchCrashStates starts to load the states of a node that is about to boot from eng, if the
// results have a subscriber.
func (c *Sim) watchCrashStates(
	node world.NodeID, eng *engine.Engine, bus *event.Bus, load func(engine.Footprint) (*restart.Twin, error),
) {
	if event.HasSubscribers(&bus.CrashStateLoaded) {
		states := &crashStates{sim: c, node: node, bus: bus, load: load}
		eng.BeforeCommit(states.beforeCommit)
	}
}

// beforeCommit loads the state that b is about to replace, if that state is selected.
func (cs *crashStates) beforeCommit(b *engine.Batch) {
	now := cs.sim.World.Now()
	if cs.selects(now) {
		e := event.CrashStateLoaded{Store: cs.node, Committed: cs.lastAt, Regions: cs.last.Regions}
		cs.sim.disk(cs.node).WithoutFaults(func() { e.Problem = cs.findProblem() })
		event.Publish(&cs.bus.CrashStateLoaded, e)
	}
	cs.hasCommitted = true
	cs.last.Measure(b)
	cs.lastAt = now
}

// selects decides whether to load the current state, which a commit replaces at the given time. It
// counts the states from which the sample is taken.
func (cs *crashStates) selects(now world.Time) bool {
	isWithinTurn := cs.hasCommitted && now == cs.lastAt
	if isWithinTurn || cs.last.Reshapes || cs.last.ChangesNode {
		return true
	}
	if !cs.last.ChangesRecords {
		return false
	}
	cs.recordChanges++
	return cs.recordChanges%recordChangesPerLoad == 0
}

// findProblem describes what would go wrong in a restart from the current state, or returns "".
func (cs *crashStates) findProblem() (problem string) {
	defer func() {
		if panicked := recover(); panicked != nil {
			problem = fmt.Sprint("panic: ", panicked)
		}
	}()
	twin, err := cs.load(cs.last)
	if err != nil {
		return "fail: " + err.Error()
	}
	if twin == nil {
		return ""
	}
	if stray := twin.Stray(); stray != "" {
		return "find no owner of " + stray
	}
	return ""
}
