package machines

import (
	"cmp"
	"errors"
	"fmt"
	"os/exec"
	"slices"
	"sync"

	"ordeal/nemesis/target"
	"ordeal/servers"
	"ordeal/servers/internal/tuning"
	"ordeal/world"
)

// Upgrade describes the version to which the nodes of a run are upgraded.
type Upgrade struct {
	// From is the name of the old version, for messages.
	From string
	// To is the name of the new version.
	To string
	// Settings replaces Node.Settings in the command of an upgraded node. A seed chooses the same
	// value for a setting in both versions, unless one of them lacks the setting.
	Settings servers.Settings
}

// rollout implements target.Upgrades. It is nil in a run without an upgrade, and its unexported
// methods then have no effect. They may be called with or without Machine.mu.
//
// Package nemesis decides which node changes its version, and when. Install only records that
// decision, which takes effect when the node next starts a process.
type rollout struct {
	*processes
	// plan has the settings that the seed has chosen.
	plan Upgrade

	// mu guards the counters and the values of nodes. The map itself does not change after
	// newRollout.
	mu sync.Mutex
	// nodes holds the state of the nodes that run the server's executable.
	nodes map[*Machine]*nodeVersion
	// upgrades counts the installations of the new version.
	upgrades uint64
	// rollbacks counts the installations of the old version.
	rollbacks uint64
}

// nodeVersion is the state of a node in a rollout.
type nodeVersion struct {
	target.NodeVersion
	// startedNew is set if the node's latest process has the new version.
	startedNew bool
	// changed is set once the node has had the new version.
	changed bool
	// command describes the command of the latest process.
	command string
}

// newRollout returns the rollout of a system whose nodes have not started, or nil.
func newRollout(s *Cluster, seed uint64, workload string) *rollout {
	if s.cfg.Upgrade == nil {
		return nil
	}
	r := &rollout{processes: s.processes, plan: *s.cfg.Upgrade, nodes: map[*Machine]*nodeVersion{}}
	r.plan.Settings = tuning.Choose(r.plan.Settings, seed, workload)
	for _, m := range s.nodes {
		if runsServer(m) && m.Role != target.RoleClient { // a node with that role must never stop
			node := target.Node{ID: world.NodeID(m.ID), Name: m.Name, Role: m.Role}
			r.nodes[m] = &nodeVersion{NodeVersion: target.NodeVersion{Node: node, Original: true}}
		}
	}
	return r
}

// runsServer reports whether the node's executable is Settings.Bin.
func runsServer(m *Machine) bool {
	cfg := m.cluster.cfg
	if m.ID <= cfg.Nodes {
		return true
	}
	return cfg.Adapter.(servers.Helpers).Helpers(cfg.Nodes)[m.ID-cfg.Nodes-1].RunsServer
}

// Versions implements target.Upgrades.
func (r *rollout) Versions() (all []target.NodeVersion) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, m := range present(r.cluster.nodes) {
		if v := r.nodes[m]; v != nil {
			v.Failing = m.Exits().consecutive > 0
			all = append(all, v.NodeVersion)
		}
	}
	return all
}

// Rollbacks implements target.Upgrades.
func (r *rollout) Rollbacks() target.Rollbacks {
	return cmp.Or(servers.TraitsOf(r.cluster.cfg.Adapter).Rollbacks, target.RollbackNever)
}

// Install implements target.Upgrades.
func (r *rollout) Install(id world.NodeID, isNew bool) (version string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.installLocked(r.cluster.node(id), isNew)
}

// installLocked selects the version of the node's next process and returns its name. r.mu must be
// held.
func (r *rollout) installLocked(m *Machine, isNew bool) (version string) {
	v := r.nodes[m]
	v.New = isNew
	v.Original = false
	v.Unproven = true
	v.changed = true
	if isNew {
		r.upgrades++
		m.log.Note("upgrade to " + r.plan.To)
		return r.plan.To
	}
	r.rollbacks++
	m.log.Note("rollback to " + r.plan.From)
	return r.plan.From
}

// errSameCommand aborts a run in which an upgrade would only restart the old version.
var errSameCommand = errors.New("-upgrade-to has no effect on the command that starts a node: " +
	"use $BIN in start, or Settings.Bin in an adapter's Command")

// command returns the adapter's command for the node's next process. m.mu must be held.
//
// It aborts the run if a change of the version leaves the command as it was, because the run would
// otherwise pass without having tested an upgrade.
func (r *rollout) command(m *Machine) (*exec.Cmd, error) {
	adapter := m.cluster.cfg.Adapter
	if r == nil || r.nodes[m] == nil {
		return adapter.Command(withChangedSettings(m.Node, m.state.SettingChanges()))
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	v := r.nodes[m]
	node := m.Node
	if !v.New && r.mayBeFinalLocked(m.Role) {
		r.installLocked(m, true /* isNew */)
	}
	if v.New {
		node = withSettings(node, r.plan.Settings)
	}
	c, err := adapter.Command(withChangedSettings(node, m.state.SettingChanges()))
	if err != nil {
		return nil, err
	}

	command := fmt.Sprint(c.Path, c.Args, c.Env)
	versionChanged := v.New != v.startedNew
	executablesDiffer := m.Settings.Bin != r.plan.Settings.Bin
	if versionChanged && executablesDiffer && command == v.command {
		m.Abort(errSameCommand)
	}
	v.command = command
	v.startedNew = v.New
	return c, nil
}

// mayBeFinalLocked reports whether the system may refuse the old version on nodes with the role. A
// member that is replaced at such a time must return with the new version.
func (r *rollout) mayBeFinalLocked(role target.Role) bool {
	if r.Rollbacks() == target.RollbackAlways {
		return false
	}
	var anyNew, anyOriginal bool
	for _, v := range r.nodes {
		if v.Role == role {
			anyNew = anyNew || v.New
			anyOriginal = anyOriginal || v.Original
		}
	}
	return anyNew && !anyOriginal
}

// withSettings returns a copy of a node with other settings. The copy is in its own list of nodes,
// because adapters may compare the pointers.
func withSettings(n *servers.Node, settings servers.Settings) *servers.Node {
	changed := *n
	changed.Settings = settings
	changed.All = slices.Clone(n.All)
	changed.All[n.ID-1] = &changed
	return &changed
}

// update calls f with the state of a node, if the node is part of the rollout.
func (r *rollout) update(m *Machine, f func(*nodeVersion)) {
	if r == nil || r.nodes[m] == nil {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	f(r.nodes[m])
}

// noteServing records that the node's latest process serves.
func (r *rollout) noteServing(m *Machine) {
	r.update(m, func(v *nodeVersion) { v.Unproven = v.New != v.startedNew })
}

// noteRemoval records that the node may leave the cluster.
func (r *rollout) noteRemoval(m *Machine) {
	r.update(m, func(v *nodeVersion) { v.Original = false })
}

// describe returns a suffix for the node's name that gives the version of its latest process. It
// returns "" until a node has been upgraded.
func (r *rollout) describe(m *Machine) (suffix string) {
	r.update(m, func(v *nodeVersion) {
		switch {
		case v.startedNew:
			suffix = " (upgraded to " + r.plan.To + ")"
		case v.changed && !v.New:
			suffix = " (rolled back to " + r.plan.From + ")"
		case r.upgrades > 0:
			suffix = " (still at " + r.plan.From + ")"
		}
	})
	return suffix
}

// addReached adds the progress of the rollout to runs.Summary.Reached.
func (r *rollout) addReached(reached map[string]uint64) {
	if r == nil {
		return
	}
	const completed = "upgrade completed"
	reached[completed] = 0
	pending := func(v target.NodeVersion) bool { return !v.New || v.Unproven }
	if !slices.ContainsFunc(r.Versions(), pending) {
		reached[completed] = 1
	}

	r.mu.Lock()
	defer r.mu.Unlock()
	reached["upgrade begun"] = r.upgrades
	if r.Rollbacks() != target.RollbackNever {
		reached["upgrade rolled back"] = r.rollbacks
	}
}
