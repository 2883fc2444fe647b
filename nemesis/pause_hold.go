package nemesis

import (
	"ordeal/internal/phrase"
	"ordeal/internal/xrand"
	"ordeal/nemesis/target"
	"ordeal/world"
)

var holds = Variant{
	Name:      "pause/hold",
	About:     "a replica applies no entries, or a store's background tasks do not run",
	storesMin: 1,
	traits:    outlastsTimeouts,
	lasts:     true,
	needs:     []requirement{needRegions, needHeldWork},
	generate:  randomHold,
	cause:     causeOfHeldWork,
	forms: []form{
		{
			text:      "hold apply {Nodes} region({Region})",
			prototype: holdApply{},
			about: "the stores' replicas of the region apply no committed entries until the fault ends. They " +
				"still append entries, vote, campaign and install snapshots. The hold outlasts a restart",
			step: "keeps {Nodes} from applying the committed entries of {Region}",
		},
		{
			text:      "hold apply all everything",
			prototype: holdApply{Nodes: everyStore, AllRegions: true},
			traits:    alwaysEffective,
			about:     "the same for all replicas on all stores",
			step:      "keeps all nodes from applying any committed entries",
		},
		{
			text:      "hold apply {Nodes} everything",
			prototype: holdApply{AllRegions: true},
			about:     "the same for all replicas on the stores",
			step:      "keeps {Nodes} from applying any committed entries",
		},
		{
			text:      "hold tasks {Nodes}",
			prototype: holdTasks{},
			traits:    needsSpareStore,
			about: "the stores' background tasks, which read and write the data of snapshots, do not run " +
				"until the fault ends. It has no effect unless they send or receive a snapshot. The hold " +
				"outlasts a restart",
			step: "keeps the background tasks of {Nodes} from running",
		},
	},
}

// holdsWindow reports whether a fault blocks one activity of a node, while the node continues to
// run.
func holdsWindow(f Fault) bool {
	switch f := f.(type) {
	case HoldGoroutine, holdConnection, holdApply, holdTasks:
		return true
	case diskFault:
		return f.Stalls
	}
	return false
}

// holdApply widens the time between the commit of entries and their application.
type holdApply struct {
	Nodes Selector
	// Region is an index into the list of regions, modulo its length. A store that has no replica
	// of the region may get one during the fault.
	Region uint64
	// AllRegions replaces Region.
	AllRegions bool
}

func (f holdApply) Inject(s *Scope) (Evidence, error) {
	nodes := s.SelectUp(f.Nodes)
	id, what := target.AllRegions, phrase.Format("all regions")
	if !f.AllRegions {
		id = s.SelectRegion(f.Region).ID
		what = phrase.Format("%s", phrase.Region(id))
	}
	for _, n := range nodes {
		release := s.Capability[target.Internals]().HoldApply(n, id)
		s.ImpairNode(world.NodeDisturbed, n, unit{"committed command", "waited"}, release)
	}
	return withoutEffect("entries of %s held on %s", what, s.Names(nodes)), nil
}

// holdTasks widens the time between the start of a background task and its end.
type holdTasks struct{ Nodes Selector }

func (f holdTasks) Inject(s *Scope) (Evidence, error) {
	nodes := s.SelectUp(f.Nodes)
	for _, n := range nodes {
		s.ImpairNode(world.NodeDisturbed, n, unit{"task", "waited"}, s.Capability[target.Internals]().HoldTasks(n))
	}
	return withoutEffect("tasks held on %s", s.Names(nodes)), nil
}

// randomHold returns a hold on a replica of a random region.
func randomHold(d *Dice) Fault {
	region := d.region()
	nodes := d.replicaOf(region)
	return xrand.Pick[Fault](d.rng,
		holdApply{Nodes: nodes, Region: region},
		holdApply{Nodes: nodes, AllRegions: true},
		holdApply{Nodes: everyStore, AllRegions: true},
		holdTasks{Nodes: nodes},
		holdTasks{Nodes: everyStore}, // includes the tasks of every snapshot
	)
}

// One in heldLeaderOdds holds is on the leader of its region, and the others are on a follower.
const heldLeaderOdds = 3

// replicaOf returns a selector for the store of one of a region's replicas, or for any store if the
// target cannot identify leaders.
func (d *Dice) replicaOf(region uint64) Selector {
	switch {
	case d.pinned.Kind != 0 || !d.opts.supports(needLeader):
		return d.store()
	case d.stores == 1 || xrand.OneIn(d.rng, heldLeaderOdds):
		return leaderSelector(region)
	}
	return Selector{Kind: SelectFollower, N: region}
}

// causeOfHeldWork names a variant that makes stores run tasks, by sending a snapshot. Clients supply
// the entries for the other holds.
func causeOfHeldWork(_ *Dice, f Fault) string {
	if _, ok := f.(holdTasks); ok {
		return replicaMoves.Name
	}
	return ""
}
