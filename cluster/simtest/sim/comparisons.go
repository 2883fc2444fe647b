package sim

import (
	"slices"
	"time"

	"ordeal/cluster"
	"ordeal/internal/kv/event"
	"ordeal/internal/kv/restart"
	"ordeal/internal/phrase"
	"ordeal/internal/xslices"
	"ordeal/world"
)

// Loading a twin is expensive. A node is compared with its disk at most once per rareInterval after
// a rare change, such as a split, and once per commitInterval after any other commit. Stray keys
// persist, so the search for them runs only once per commitInterval.
const (
	// rareInterval is the least time between comparisons after a rare change.
	rareInterval = 500 * time.Millisecond
	// commitInterval is the least time between comparisons after other commits.
	commitInterval = 5 * time.Second
)

// comparisons is the component of [Sim] that compares the memory of each node with its twin: the
// state that the node would load from its disk after a restart.
type comparisons struct {
	sim *Sim
	// compared holds each node's last comparison.
	compared map[world.NodeID]comparison
}

// comparison records a node's last comparison with its disk.
type comparison struct {
	// at is the time of the comparison.
	at world.Time
	// commits is the disk's commit count at that time.
	commits uint64
	// changed is set if a rare change has happened since.
	changed bool
}

// markChanged records a rare change, after which a node is compared early.
func (cm *comparisons) markChanged(n world.NodeID) {
	cm.compared[n] = comparison{at: cm.compared[n].at, changed: true}
}

// CompareMemory compares running nodes with their disks and publishes the results. Unless all is
// set, it compares only the nodes that are due.
func (cm *comparisons) CompareMemory(all bool) {
	for _, n := range cm.runningNodes() {
		last := cm.compared[n]
		now := cm.sim.World.Now()
		commits, _ := cm.sim.World.Commits(n)
		age := now.Sub(last.at)
		dueAfterChange := last.changed && age >= rareInterval
		dueAfterCommit := commits != last.commits && age >= commitInterval
		if !all && !dueAfterChange && !dueAfterCommit {
			continue
		}

		cm.compared[n] = comparison{at: now, commits: commits}
		cm.withTwin(n, func(t *restart.Twin, bus *event.Bus) {
			e := event.MemoryCompared{Store: n, Diff: t.Diff()}
			newInterval := int64(now)/int64(commitInterval) != int64(last.at)/int64(commitInterval)
			if all || newInterval {
				e.Stray = t.Stray()
			}
			event.Publish(&bus.MemoryCompared, e)
		})
	}
}

// FindLeak describes memory that a node of an idle cluster should have released, or returns "".
func (cm *comparisons) FindLeak() (leak phrase.Text) {
	for _, n := range cm.runningNodes() {
		cm.withTwin(n, func(t *restart.Twin, _ *event.Bus) {
			nodes := cm.sim.createdStores() + len(cm.sim.createdPDs())
			if reason := t.Leak(nodes); reason != "" {
				name, _ := cluster.NodeName(n)
				leak = phrase.Format("on %s, %s", phrase.Node(n, name), reason)
			}
		})
	}
	return leak
}

// runningNodes returns the stores and PD members that are up.
func (cm *comparisons) runningNodes() []world.NodeID {
	nodes := slices.Concat(cm.sim.Stores(), cm.sim.createdPDs())
	return xslices.Filter(nodes, cm.sim.World.Up)
}

// withTwin calls f with the twin and the event bus of a running node, while the faults of its disk
// are suspended. If the twin does not load, withTwin publishes that as a difference.
func (cm *comparisons) withTwin(n world.NodeID, f func(*restart.Twin, *event.Bus)) {
	var load func() (*restart.Twin, error)
	bus := cm.sim.cfg.Store.Events
	if s := cm.sim.store(n); s != nil {
		load = s.store.Twin
	} else {
		load = cm.sim.PDMember(n).Twin
		bus = &cm.sim.cfg.PD.Events.Bus
	}
	cm.sim.disk(n).WithoutFaults(func() {
		var t *restart.Twin
		var err error
		cm.sim.World.Execute(n, func() { t, err = load() })
		if err != nil {
			diff := "a restart would fail: " + err.Error()
			event.Publish(&bus.MemoryCompared, event.MemoryCompared{Store: n, Diff: diff})
			return
		}
		if t != nil {
			f(t, bus)
		}
	})
}
