package sim

import (
	"fmt"
	"slices"
	"strings"

	"ordeal/cluster"
	"ordeal/cluster/internal/view"
	"ordeal/internal/kv/engine/simdisk"
	"ordeal/nemesis/target"
	"ordeal/world"
)

// Nodes implements target.Target.
func (c *Sim) Nodes() []target.Node { return view.TargetNodes(c.cfg, c.Stores()) }

// NameOf returns the name of a node, even if it has left the cluster; see target.Node.
func (c *Sim) NameOf(id world.NodeID) string {
	name, _ := cluster.NodeName(id)
	return name
}

// Crash implements target.Target. It cuts the power of a store or a PD member, which may lose the
// commits that are not durable. The last state of a store's peers stays visible in Regions and
// Describe.
func (c *Sim) Crash(n world.NodeID) (target.LostWrites, error) {
	if s := c.store(n); s != nil && c.World.Up(n) {
		s.lastPeers = s.store.Peers()
		s.downSince = c.World.Now()
	}
	lost, err := c.World.CrashNode(n)
	return target.LostWrites{Count: lost, Unit: "commit", File: "the write-ahead log"}, err
}

// Restart implements target.Target. It fails for a store that is lost.
func (c *Sim) Restart(n world.NodeID) error {
	if s := c.store(n); s != nil && s.lost {
		return fmt.Errorf("s%d has lost its disk", n)
	}
	return c.World.Restart(n)
}

// wipe crashes a machine if it is up, and wipes its disk.
func (c *Sim) wipe(n world.NodeID) error {
	if c.World.Up(n) {
		if _, err := c.Crash(n); err != nil {
			return err
		}
	}
	return c.disk(n).Wipe()
}

// onPower is called when a node has started, has stopped or has failed to start.
func (c *Sim) onPower(n world.NodeID, up bool, crash *world.Crash) {
	switch {
	case c.watcher == nil:
	case up:
		c.watcher.Started(n)
	default:
		c.watcher.Stopped(n, stopCause(crash))
	}
}

// stopCause classifies a crash, which is nil if a caller has requested it.
func stopCause(crash *world.Crash) target.StopCause {
	switch {
	case crash == nil:
		return target.StopRequested
	case strings.HasPrefix(crash.Point, simdisk.FileCrash):
		return target.StopAtEvent
	case strings.HasPrefix(crash.Point, simdisk.FileError):
		return target.StopAtFileError
	case slices.Contains(Failpoints(), crash.Point):
		return target.StopAtFailpoint(crash.Point)
	}
	return target.StopByItself
}

// SetTraits implements target.Described.
func (c *Sim) SetTraits(t *target.Traits) {
	t.StorageFaults = true
	t.DelayPatterns = true
	t.Disasters = true
	t.LacksData = c.lacksData
	t.KnownLeader = func(target.Role) world.NodeID { return c.PDLeader() } // the stores have regions
	t.KeysBetween = c.KeysBetween
	t.WatchNodes = func(w *target.NodeWatcher) { c.watcher = w }
}
