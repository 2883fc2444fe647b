package sim

import (
	"slices"

	"ordeal/cluster/internal/view"
	"ordeal/internal/kv/event"
	"ordeal/internal/kv/proto/metapb"
	"ordeal/internal/kv/proto/ordealpb"
	"ordeal/internal/kv/proto/region"
	"ordeal/nemesis/steps"
	"ordeal/nemesis/target"
	"ordeal/pd"
	"ordeal/world"
)

// changeFeed is the component of [Sim] that reports the changes of regions, whether a fault, PD or
// a store has started them. Every replica publishes a change, and the first one makes it take
// effect.
type changeFeed struct {
	sim *Sim
	// regions is keyed by the ID of a region. It is used only for lookups.
	regions map[uint64]*regionChanges
	// started and startedAt are the store and the time of the latest start of a replica.
	started   world.NodeID
	startedAt world.Time
	// watchers holds the arguments of WatchChanges, in the order of their calls.
	watchers []*func(target.Change)
}

// regionChanges is the knowledge about one region from which its next change is recognized.
type regionChanges struct {
	// newest is the descriptor with the highest epoch, or nil.
	newest *metapb.Region
	// leader is the store that has won the latest election, or 0.
	leader world.NodeID
	// transfer is the latest transfer that no election has followed, or zero.
	transfer event.LeaderTransferStarted
	// splitAt is the region's version after its latest split.
	splitAt uint64
	// merged is set once the region has been merged into another.
	merged bool
}

// WatchChanges implements target.ChangeFeed.
func (cf *changeFeed) WatchChanges(notify func(target.Change)) (cancel func()) {
	cf.watchers = append(cf.watchers, &notify)
	isOwn := func(w *func(target.Change)) bool { return w == &notify }
	return func() { cf.watchers = slices.DeleteFunc(slices.Clone(cf.watchers), isOwn) }
}

// KeysOf implements target.ChangeFeed.
func (cf *changeFeed) KeysOf(r target.Region) target.Change {
	return target.Change{Region: r.ID, Keys: cf.sim.KeysBetween(r.Start, r.End)}
}

// subscribeChanges subscribes to the events that precede, accompany and complete changes.
func (cf *changeFeed) subscribeChanges(stores *event.Bus, pds *pd.Events) {
	event.On(&pds.OperatorStarted, func(e pd.OperatorStarted) {
		cf.report(target.Change{Kind: world.Disturbance}, cf.changesOf(e.Operator.Region).newest)
	})
	event.On(&stores.Proposed, cf.onProposed)
	event.On(&stores.ConfChangeProposed, func(e event.ConfChangeProposed) {
		cf.report(target.Change{Kind: world.MembershipChange, Proposed: true, Nodes: []world.NodeID{e.Store}}, e.Before)
	})
	event.On(&stores.LeaderTransferStarted, cf.onTransferStarted)
	event.On(&stores.Elected, cf.onElected)
	event.On(&stores.RegionChanged, func(e event.RegionChanged) { cf.onRegion(e.Store, e.Region) })
	event.On(&stores.Split, cf.onSplit)
	event.On(&stores.MergeCommitted, cf.onMerge)
	event.On(&stores.Started, cf.onStarted)
	event.On(&stores.SnapshotApplied, func(e event.SnapshotApplied) {
		cf.report(target.Change{Kind: world.SnapshotInstall, Nodes: []world.NodeID{e.Store}}, e.Region)
	})
	event.On(&stores.Reached, func(e event.Reached) { cf.reportActivity(e.State, e.Region, e.Other) })
}

// changesOf returns the knowledge about the region with an ID, and creates it on first use.
func (cf *changeFeed) changesOf(id uint64) *regionChanges {
	if cf.regions[id] == nil {
		cf.regions[id] = &regionChanges{}
	}
	return cf.regions[id]
}

// report notifies the watchers of a change of the keys of r, unless r is nil.
func (cf *changeFeed) report(c target.Change, r *metapb.Region) {
	if r != nil && len(cf.watchers) > 0 {
		c.Region = r.GetId()
		c.Keys = cf.sim.KeysBetween(r.GetStartKey(), r.GetEndKey())
		c.Nodes = slices.DeleteFunc(c.Nodes, func(n world.NodeID) bool { return n == 0 })
		if c.Done {
			for _, p := range r.GetPeers() {
				c.Replicas = append(c.Replicas, world.NodeID(p.GetStoreId()))
			}
		}
		cf.notify(c)
	}
}

// reportActivity notifies the watchers of any other event of a region.
func (cf *changeFeed) reportActivity(detail string, region, other uint64) {
	if len(cf.watchers) > 0 {
		cf.notify(target.Change{Kind: world.Activity, Detail: detail, Region: region, Other: other})
	}
}

// notify calls the watchers once the step that has published the event has ended.
func (cf *changeFeed) notify(c target.Change) {
	cf.sim.World.RunAfterStep(func() {
		for _, notify := range cf.watchers {
			(*notify)(c)
		}
	})
}

// onStarted reports the restart of a store once, for all keys.
func (cf *changeFeed) onStarted(e event.Started) {
	cf.onRegion(e.Store, e.Region)
	now := cf.sim.World.Now()
	if now == cf.sim.store(e.Store).upSince && (e.Store != cf.started || now != cf.startedAt) {
		cf.started, cf.startedAt = e.Store, now
		cf.report(target.Change{Kind: world.StoreRestart, Nodes: []world.NodeID{e.Store}}, &metapb.Region{})
	}
}

// onProposed announces the split or the merge that a leader has proposed.
func (cf *changeFeed) onProposed(e event.Proposed) {
	mergeTarget := e.Command.GetPrepareMerge().GetTarget().GetId()
	cf.reportActivity(steps.Proposal, e.Region.GetId(), mergeTarget)
	c := target.Change{Other: mergeTarget, Nodes: []world.NodeID{e.Store}}
	switch e.Command.GetBody().(type) {
	case *ordealpb.AdminCommand_Split:
		c.Kind, c.Proposed = world.RegionSplit, true
	case *ordealpb.AdminCommand_PrepareMerge, *ordealpb.AdminCommand_CommitMerge, *ordealpb.AdminCommand_RollbackMerge:
		c.Kind, c.Proposed = world.RegionMerge, e.Command.GetPrepareMerge() != nil
	default:
		return
	}
	cf.report(c, e.Region)
}

// onTransferStarted announces a transfer.
func (cf *changeFeed) onTransferStarted(e event.LeaderTransferStarted) {
	known := cf.changesOf(e.Region)
	known.transfer = e
	cf.reportActivity("transfer", e.Region, 0 /* other */)
	cf.report(target.Change{Kind: world.LeaderTransfer, Proposed: true, Nodes: []world.NodeID{e.Store}}, known.newest)
}

// onElected reports a transfer if its transferee has won the very next term, and otherwise an
// election.
func (cf *changeFeed) onElected(e event.Elected) {
	known := cf.changesOf(e.Region)
	c := target.Change{Kind: world.Election, Done: true, Nodes: []world.NodeID{known.leader, e.Store}}
	if t := known.transfer; t.Term != 0 && e.Term > t.Term {
		known.transfer = event.LeaderTransferStarted{}
		if e.Term == t.Term+1 && region.FindPeerByID(known.newest, t.Peer).GetStoreId() == uint64(e.Store) {
			c.Kind = world.LeaderTransfer
		}
	}
	known.leader = e.Store
	cf.report(c, known.newest)
}

// onRegion records the descriptor that a store has applied or loaded. It reports a conf change if
// that has new members or roles. A higher conf_ver alone does not suffice, because merges raise it
// too.
func (cf *changeFeed) onRegion(store world.NodeID, r *metapb.Region) {
	known := cf.changesOf(r.GetId())
	old := known.newest
	if len(r.GetPeers()) == 0 || (old != nil && !region.IsEpochStale(old.GetRegionEpoch(), r.GetRegionEpoch())) {
		return
	}
	known.newest = r
	if old == nil {
		return
	}
	// The stores that have gained or lost a role.
	var nodes []world.NodeID
	for _, m := range slices.Concat(old.GetPeers(), r.GetPeers()) {
		before, after := region.FindPeerByID(old, m.GetId()), region.FindPeerByID(r, m.GetId())
		if before == nil || after == nil || before.GetRole() != after.GetRole() {
			nodes = append(nodes, world.NodeID(m.GetStoreId()))
		}
	}
	if len(nodes) > 0 {
		c := target.Change{Kind: world.MembershipChange, Done: true, Nodes: append(nodes, store)}
		c.Before, c.After = view.PeersOf(old), view.PeersOf(r)
		cf.report(c, r)
	}
}

// onSplit reports a split. One at several keys counts once.
func (cf *changeFeed) onSplit(e event.Split) {
	known := cf.changesOf(e.Region.GetId())
	version := e.Region.GetRegionEpoch().GetVersion()
	if version <= known.splitAt {
		return
	}
	known.splitAt = version
	var parts []target.Part
	for _, part := range e.Parts {
		keys := cf.sim.KeysBetween(part.GetStartKey(), part.GetEndKey())
		parts = append(parts, target.Part{Region: part.GetId(), Start: keys.Start})
		// Until it applies the split, the leader of the whole range is the old owner of each part.
		cf.changesOf(part.GetId()).leader = known.leader
		cf.onRegion(e.Store, part)
	}
	whole := &metapb.Region{
		Id:       e.Region.GetId(),
		StartKey: e.Parts[0].GetStartKey(),
		EndKey:   e.Parts[len(e.Parts)-1].GetEndKey(),
		Peers:    e.Region.GetPeers(),
	}
	nodes := []world.NodeID{known.leader, e.Store}
	cf.report(target.Change{Kind: world.RegionSplit, Done: true, Nodes: nodes, Parts: parts}, whole)
}

// onMerge reports a merge as a change of the source, whose keys have a new owner.
func (cf *changeFeed) onMerge(e event.MergeCommitted) {
	source, into := cf.changesOf(e.Source.GetId()), cf.changesOf(e.Region.GetId())
	if source.merged {
		return
	}
	source.merged = true
	cf.onRegion(e.Store, e.Region)
	nodes := []world.NodeID{source.leader, into.leader}
	cf.report(target.Change{Kind: world.RegionMerge, Done: true, Other: e.Region.GetId(), Nodes: nodes}, e.Source)
}
