package sim

import (
	"fmt"
	"time"

	"ordeal/cluster"
	"ordeal/internal/event"
	"ordeal/internal/restart"
	"ordeal/internal/xslices"
	"ordeal/world"
)

// Loading a twin is expensive. A node is compared with its disk at most once per rareInterval after
// a rare change, such as a split, and once per commitInterval after any other commit. Stray keys
// persist, so the search for them runs only once per commitInterval.
const rareInterval, commitInterval = 500 * time.Millisecond, 5 * time.Second

// comparison records the time of a node's last comparison with its disk, and the disk's commit
// count at that time. changed is set if a rare change has happened since.
type comparison struct {
	at      world.Time
	commits uint64
	changed bool
}

// markChanged records a rare change, after which a node is compared early.
func (c *Sim) markChanged(n world.NodeID) {
	c.compared[n] = comparison{at: c.compared[n].at, changed: true}
}

// CompareMemory compares running nodes with their disks and publishes the results. Unless all is
// set, it compares only the nodes that are due.
func (c *Sim) CompareMemory(all bool) {
	for _, n := range c.runningNodes() {
		last, now := c.compared[n], c.World.Now()
		commits, _ := c.World.Commits(n)
		age := now.Sub(last.at)
		if !all && (!last.changed || age < rareInterval) && (commits == last.commits || age < commitInterval) {
			continue
		}
		c.compared[n] = comparison{at: now, commits: commits}
		c.withTwin(n, func(t *restart.Twin, bus *event.Bus) {
			e := event.MemoryCompared{Store: n, Diff: t.Diff()}
			if all || int64(now)/int64(commitInterval) != int64(last.at)/int64(commitInterval) {
				e.Stray = t.Stray()
			}
			bus.MemoryCompared.Publish(e)
		})
	}
}

// FindLeak describes memory that a node of an idle cluster should have released, or returns "".
func (c *Sim) FindLeak() (leak string) {
	for _, n := range c.runningNodes() {
		c.withTwin(n, func(t *restart.Twin, _ *event.Bus) {
			if why := t.Leak(c.storesCreated + len(c.pds)); why != "" {
				leak = fmt.Sprintf("on node %d, %s", n, why)
			}
		})
	}
	return leak
}

// runningNodes returns the stores and PD members that are up.
func (c *Sim) runningNodes() []world.NodeID {
	nodes := c.Stores()
	for i := range c.pds {
		nodes = append(nodes, cluster.PDNode+world.NodeID(i))
	}
	return xslices.Filter(nodes, c.World.Up)
}

// withTwin calls f with the twin and the event bus of a running node, while the faults of its disk
// are suspended. If the twin does not load, withTwin publishes that as a difference.
func (c *Sim) withTwin(n world.NodeID, f func(*restart.Twin, *event.Bus)) {
	var load func() (*restart.Twin, error)
	bus := c.cfg.Store.Events
	if s := c.store(n); s != nil {
		load = s.store.Twin
	} else {
		load, bus = c.PDMember(n).Twin, &c.cfg.PD.Events.Bus
	}
	c.disk(n).WithoutFaults(func() {
		if t, err := load(); err != nil {
			bus.MemoryCompared.Publish(event.MemoryCompared{Store: n, Diff: "a restart would fail: " + err.Error()})
		} else if t != nil {
			f(t, bus)
		}
	})
}
