package process

import (
	"maps"
	"math/rand/v2"
	"slices"

	"ordeal/internal/xrand"
	"ordeal/internal/xslices"
	"ordeal/nemesis"
	"ordeal/world"
)

// Node.Settings keeps the values with which a run starts, because adapters read it without a lock. The
// changes of the fault reconfigure are kept beside it, in a list that is replaced but never modified.

// reconfigureFamily is the family of the faults that change settings.
const reconfigureFamily = "reconfigure"

// settingChange is a change of a node's setting, and its time.
type settingChange struct {
	nemesis.SettingChange
	at world.Time
}

// settingChanges returns the changes of the node's settings, oldest first. The caller must not modify
// the result.
func (n *Node) settingChanges() []settingChange {
	if n.changes == nil || n.changes.Load() == nil {
		return nil
	}
	return *n.changes.Load()
}

// lastChange returns the latest change of one of the node's settings, and whether there is one.
func (n *Node) lastChange(name string) (settingChange, bool) {
	for _, c := range slices.Backward(n.settingChanges()) {
		if c.Name == name {
			return c, true
		}
	}
	return settingChange{}, false
}

// Setting returns the current value of one of the node's settings, which may be Default. ok is false if
// the run has no such setting. It is safe for concurrent use. For a setting that is not
// Tunable.Changeable, it is equivalent to Settings.Values.
func (n *Node) Setting(name string) (value string, ok bool) {
	if c, changed := n.lastChange(name); changed {
		return c.To, true
	}
	value, ok = n.Settings.Values[name]
	return value, ok
}

// PreviousSetting returns the value that one of the node's settings had before its latest change, for
// a server that needs that value to convert its data. ok is false if the setting has never changed.
func (n *Node) PreviousSetting(name string) (value string, ok bool) {
	c, ok := n.lastChange(name)
	return c.From, ok
}

// withChangedSettings returns the node for Adapter.Command: n itself if its settings have not changed,
// and otherwise a copy whose Settings have the current values and their flags.
func withChangedSettings(n *Node) *Node {
	changes := n.settingChanges()
	if len(changes) == 0 {
		return n
	}
	s := n.Settings
	otherArgs := s.Args[len(s.flags()):] // see Settings.choose
	s.Values = maps.Clone(s.Values)
	for _, c := range changes {
		s.Values[c.Name] = c.To
	}
	s.Args = slices.Concat(s.flags(), otherArgs)
	return withSettings(n, s)
}

// changedValues returns the values that faults have given to any of the nodes up to a time, by the name of
// the setting. It returns nil if there are none.
func changedValues(nodes []*machine, until world.Time) (values map[string][]string) {
	for _, m := range nodes {
		for _, c := range m.settingChanges() {
			if c.at > until || slices.Contains(values[c.Name], c.To) {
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

// reconfigurations implements nemesis.Reconfigurations.
type reconfigurations struct{ sys *System }

// changeable returns the settings that faults may change. With an upgrade, both versions must allow it.
func (r reconfigurations) changeable() []Tunable {
	return xslices.Filter(r.sys.cfg.Settings.Tunables, func(t Tunable) bool {
		agrees := func(other Tunable) bool { return other.Name == t.Name && other.Changeable }
		upgrade := r.sys.cfg.upgrade
		return t.Changeable && (upgrade == nil || slices.ContainsFunc(upgrade.Settings.Tunables, agrees))
	})
}

// owners returns the machines that have a setting, including spares.
func (r reconfigurations) owners(t Tunable) []*machine {
	return xslices.Filter(r.sys.nodes, func(m *machine) bool {
		return m.Service == t.Service && (t.Service != "" || m.Role == nemesis.RoleStore)
	})
}

// Changeable implements nemesis.Reconfigurations.
func (r reconfigurations) Changeable(role nemesis.Role) (alone, together bool) {
	for _, t := range r.changeable() {
		if slices.ContainsFunc(r.owners(t), func(m *machine) bool { return m.Role == role }) {
			alone = alone || !t.ChangeTogether
			together = together || t.ChangeTogether
		}
	}
	return alone, together
}

// Reconfigure implements nemesis.Reconfigurations.
//
// Each setting changes with a probability of one half, whatever the others are, so that shrinking can
// fix those that do not matter. If none would change, one is chosen.
func (r reconfigurations) Reconfigure(ids []world.NodeID, pick uint64) (all []nemesis.SettingChange) {
	for _, m := range r.sys.nodes { // in the order of Blackout; no node can start meanwhile
		m.powerMu.Lock()
		defer m.powerMu.Unlock()
	}
	// Like an operator, the fault leaves a node alone until it has served with its current settings.
	// Otherwise its data might still need a value that is older than PreviousSetting.
	ready := xslices.Filter(r.sys.nodes, func(m *machine) bool {
		return slices.Contains(ids, world.NodeID(m.ID)) && !m.isUp() && !m.reconfigured.Load()
	})

	var possible [][]nemesis.SettingChange
	for _, t := range r.changeable() {
		changes := r.changesOf(t, ready, pick)
		if len(changes) == 0 {
			continue
		}
		possible = append(possible, changes)
		if xrand.OneIn(settingRand(pick, "changes", t.Name), 2) {
			all = append(all, changes...)
		}
	}
	if len(all) == 0 && len(possible) > 0 {
		all = possible[pick%uint64(len(possible))]
	}

	slices.SortStableFunc(all, func(a, b nemesis.SettingChange) int { return int(a.Node) - int(b.Node) })
	for _, c := range all {
		r.sys.node(c.Node).changeSetting(c)
	}
	return all
}

// changesOf returns the changes of one setting that pick determines for the machines that are ready.
func (r reconfigurations) changesOf(t Tunable, ready []*machine, pick uint64) (changes []nemesis.SettingChange) {
	owners := r.owners(t)
	nodes := xslices.Filter(owners, func(m *machine) bool {
		// A spare must have the others' value when it joins.
		return slices.Contains(ready, m) || t.ChangeTogether && m.isAbsent() && !m.isUp()
	})
	if t.ChangeTogether && len(nodes) < len(owners) {
		return nil
	}
	for _, m := range nodes {
		from, _ := m.Setting(t.Name)
		if to := t.otherValue(from, settingRand(pick, "value", t.Name)); to != from {
			changes = append(changes, nemesis.SettingChange{Node: world.NodeID(m.ID), Name: t.Name, From: from, To: to})
		}
	}
	return changes
}

// otherValueTries bounds the samples among which otherValue looks for a new value.
const otherValueTries = 32

// otherValue returns a value to which the setting can change, or current if it finds none.
func (t Tunable) otherValue(current string, r *rand.Rand) string {
	for range otherValueTries {
		if value := sampleAny(t.laterChoices(), r); value != current {
			return value
		}
	}
	return current
}

// changeSetting records a change for the later starts of a node that is down. m.powerMu must be held.
func (m *machine) changeSetting(c nemesis.SettingChange) {
	changes := append(slices.Clone(m.settingChanges()), settingChange{SettingChange: c, at: m.log.now()})
	m.changes.Store(&changes)
	m.reconfigured.Store(true)
	m.log.note("setting changed: " + c.String())
}
