package sim

import (
	"fmt"
	"slices"

	"ordeal/cluster"
	"ordeal/nemesis/target"
	"ordeal/world"
)

// reconfigurations is the component of [Sim] that remembers how the configuration of each node
// differs from the cluster's.
type reconfigurations struct {
	sim *Sim
	// changes holds the latest change of each setting, by node.
	changes map[world.NodeID][]cluster.Change
	// settingsStored is true once all stores have had the settings that PD has stored.
	settingsStored bool
}

// Changeable implements target.Reconfigurations. No setting must change on all nodes together.
func (rc *reconfigurations) Changeable(target.Role) (alone, together bool) {
	return rc.sim.cfg.Changes != nil, false
}

// Reconfigure implements target.Reconfigurations.
func (rc *reconfigurations) Reconfigure(nodes []world.NodeID, pick uint64) (all []target.SettingChange) {
	for _, n := range nodes {
		if rc.sim.World.Up(n) {
			continue
		}
		current := rc.sim.cfg
		if rc.sim.store(n) != nil && current.Labels != nil {
			current.Store.Labels = current.Labels(n)
		}
		current = rc.withChanges(n, current)

		for _, c := range slices.Concat(rc.sim.cfg.Changes(n, pick), rc.otherFlags(n, pick)) {
			from, to := c.Apply(&current)
			if from == to {
				continue
			}
			isReplaced := func(old cluster.Change) bool { return old.Name == c.Name }
			rc.changes[n] = append(slices.DeleteFunc(rc.changes[n], isReplaced), c)
			all = append(all, target.SettingChange{Node: n, Name: c.Name, From: fmt.Sprint(from), To: fmt.Sprint(to)})
		}
	}
	return all
}

// IsRelabeled reports whether a fault has changed the address or another label of a store.
func (rc *reconfigurations) IsRelabeled(n world.NodeID) bool {
	s := rc.sim.store(n)
	return s != nil && s.relabeled
}

// withChanges returns cfg with all changes of node n so far.
func (rc *reconfigurations) withChanges(n world.NodeID, cfg cluster.Config) cluster.Config {
	for _, c := range rc.changes[n] {
		c.Apply(&cfg)
	}
	return cfg
}
