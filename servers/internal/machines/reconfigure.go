package machines

import (
	"maps"
	"slices"

	"ordeal/internal/xrand"
	"ordeal/internal/xslices"
	"ordeal/nemesis/target"
	"ordeal/servers"
	"ordeal/servers/internal/live"
	"ordeal/servers/internal/tuning"
	"ordeal/world"
)

// Node.Settings keeps the values with which a run starts, because adapters read it without a lock. The
// changes of the fault reconfigure are kept beside it, in a list that is replaced but never modified.

// withChangedSettings returns the node for Adapter.Command: n itself if there are no changes,
// and otherwise a copy whose Settings have the current values and their flags.
func withChangedSettings(n *servers.Node, changes []live.SettingChange) *servers.Node {
	if len(changes) == 0 {
		return n
	}
	s := n.Settings
	otherArgs := s.Args[len(tuning.Flags(s)):] // see tuning.Choose
	s.Values = maps.Clone(s.Values)
	for _, c := range changes {
		s.Values[c.Name] = c.To
	}
	s.Args = slices.Concat(tuning.Flags(s), otherArgs)
	return withSettings(n, s)
}

// changedValues returns the values that faults have given to any of the nodes up to a time, by the name of
// the setting. It returns nil if there are none.
func changedValues(nodes []*Machine, until world.Time) (values map[string][]string) {
	for _, m := range nodes {
		for _, c := range m.state.SettingChanges() {
			if c.At > until || slices.Contains(values[c.Name], c.To) {
				continue
			}
			if values == nil {
				values = map[string][]string{}
			}
			values[c.Name] = append(values[c.Name], c.To)
		}
	}
	return values
}

// reconfigurations implements target.Reconfigurations.
type reconfigurations struct{ cluster *Cluster }

// changeable returns the settings that faults may change. With an upgrade, both versions must allow it.
func (r reconfigurations) changeable() []servers.Tunable {
	return xslices.Filter(r.cluster.cfg.Settings.Tunables, func(t servers.Tunable) bool {
		agrees := func(other servers.Tunable) bool { return other.Name == t.Name && other.Changeable }
		upgrade := r.cluster.cfg.Upgrade
		return t.Changeable && (upgrade == nil || slices.ContainsFunc(upgrade.Settings.Tunables, agrees))
	})
}

// owners returns the machines that have a setting, including spares.
func (r reconfigurations) owners(t servers.Tunable) []*Machine {
	return xslices.Filter(r.cluster.nodes, func(m *Machine) bool {
		return m.Service == t.Service && (t.Service != "" || m.Role == target.RoleStore)
	})
}

// Changeable implements target.Reconfigurations.
func (r reconfigurations) Changeable(role target.Role) (alone, together bool) {
	for _, t := range r.changeable() {
		if slices.ContainsFunc(r.owners(t), func(m *Machine) bool { return m.Role == role }) {
			alone = alone || !t.ChangeTogether
			together = together || t.ChangeTogether
		}
	}
	return alone, together
}

// Reconfigure implements target.Reconfigurations.
//
// Each setting changes with a probability of one half, whatever the others are, so that shrinking can
// fix those that do not matter. If none would change, one is chosen.
func (r reconfigurations) Reconfigure(ids []world.NodeID, pick uint64) (all []target.SettingChange) {
	for _, m := range r.cluster.nodes { // in the order of Blackout; no node can start meanwhile
		m.powerMu.Lock()
		defer m.powerMu.Unlock()
	}
	// Like an operator, the fault leaves a node alone until it has served with its current settings.
	// Otherwise its data might still need a value that is older than PreviousSetting.
	ready := xslices.Filter(r.cluster.nodes, func(m *Machine) bool {
		return slices.Contains(ids, world.NodeID(m.ID)) && !m.IsUp() && !m.reconfigured.Load()
	})

	var possible [][]target.SettingChange
	for _, t := range r.changeable() {
		changes := r.changesOf(t, ready, pick)
		if len(changes) == 0 {
			continue
		}
		possible = append(possible, changes)
		if xrand.OneIn(tuning.Rand(pick, "changes", t.Name), 2) {
			all = append(all, changes...)
		}
	}
	if len(all) == 0 && len(possible) > 0 {
		all = possible[pick%uint64(len(possible))]
	}

	slices.SortStableFunc(all, func(a, b target.SettingChange) int { return int(a.Node) - int(b.Node) })
	for _, c := range all {
		changeSetting(r.cluster.node(c.Node), c)
	}
	return all
}

// changesOf returns the changes of one setting that pick determines for the machines that are ready.
func (r reconfigurations) changesOf(t servers.Tunable, ready []*Machine, pick uint64) (changes []target.SettingChange) {
	owners := r.owners(t)
	nodes := xslices.Filter(owners, func(m *Machine) bool {
		// A spare must have the others' value when it joins.
		return slices.Contains(ready, m) || t.ChangeTogether && m.IsAbsent() && !m.IsUp()
	})
	if t.ChangeTogether && len(nodes) < len(owners) {
		return nil
	}
	for _, m := range nodes {
		from, _ := m.Setting(t.Name)
		if to := tuning.OtherValue(t, from, tuning.Rand(pick, "value", t.Name)); to != from {
			changes = append(changes, target.SettingChange{Node: world.NodeID(m.ID), Name: t.Name, From: from, To: to})
		}
	}
	return changes
}

// changeSetting records a change for the later starts of a node that is down. m.powerMu must be held.
func changeSetting(m *Machine, c target.SettingChange) {
	m.state.ChangeSetting(live.SettingChange{SettingChange: c, At: m.log.Now()})
	m.reconfigured.Store(true)
	m.log.Note("setting changed: " + c.String())
}
