package shards

import (
	"cmp"
	"slices"

	"ordeal/internal/xslices"
	"ordeal/nemesis/target"
	"ordeal/servers"
	"ordeal/world"
)

// This file implements target.ChangeFeed. A change is announced when Ordeal requests it, and is done when
// the list of shards shows it. One that the system starts by itself is only seen in that list, so up to one
// interval of the polling late.

// requestedKinds maps the roles to the kinds of the changes that they request.
var requestedKinds = map[servers.ShardRole]world.ChangeKind{
	servers.TransferShard:   world.LeaderTransfer,
	servers.SplitShard:      world.RegionSplit,
	servers.BatchSplitShard: world.RegionSplit,
	servers.MergeShard:      world.RegionMerge,
	servers.MoveShard:       world.KeyMove,
}

// WatchChanges implements target.ChangeFeed.
func (t *Tracker) WatchChanges(notify func(target.Change)) (cancel func()) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.watchers = append(t.watchers, &notify)
	return func() {
		t.mu.Lock()
		defer t.mu.Unlock()
		t.watchers = slices.DeleteFunc(t.watchers, func(w *func(target.Change)) bool { return w == &notify })
	}
}

// KeysOf implements target.ChangeFeed. A region that no longer exists has no keys.
func (t *Tracker) KeysOf(r target.Region) target.Change {
	s, err := t.shardOf(r.ID)
	if err != nil {
		return target.Change{Region: r.ID, Holds: func(string) bool { return false }}
	}
	return t.changeOf(r.ID, s)
}

// changeOf returns a change of the keys of a shard, which has the given ID as a region.
func (t *Tracker) changeOf(region uint64, s servers.Shard) target.Change {
	if t.sharding.Slots > 0 {
		return target.Change{Region: region, Holds: func(key string) bool { return t.sharding.holds(s, key) }}
	}
	return target.Change{Region: region, Keys: rangeOf(s)}
}

// report completes c with the keys of a listed shard and with nodes, which may be nil, and notifies the
// watchers. t.mu must be held.
func (t *Tracker) report(c target.Change, s servers.Shard, nodes ...*servers.Node) {
	keys := t.changeOf(t.records[s.ID].region, s)
	c.Region, c.Keys, c.Holds = keys.Region, keys.Keys, keys.Holds
	c.Nodes = xslices.Map(knownNodes(nodes...), idOf)
	if c.Done {
		c.Replicas = xslices.Map(peersOf(s), func(p target.Peer) world.NodeID { return p.Store })
	}
	for _, notify := range t.watchers {
		(*notify)(c)
	}
}

// announce reports a change that is about to be requested.
func (t *Tracker) announce(c servers.ShardChange) {
	t.mu.Lock()
	defer t.mu.Unlock()
	record := t.records[c.Shard.ID]
	if record == nil {
		return // a repair concerns no shard
	}
	if c.Role == servers.TransferShard {
		record.transferee = idOf(c.To)
		record.transferDeadline = t.findings.Now().Add(changeTimeoutMax + changeElections*t.params.Election)
	}
	t.report(target.Change{Kind: cmp.Or(requestedKinds[c.Role], world.MembershipChange)}, c.Shard, c.From, c.To)
}

// reportDifferences reports how the next list of shards differs from the current one. t.mu must be held.
func (t *Tracker) reportDifferences(next []servers.Shard) {
	for _, old := range t.current {
		now, exists := findShard(next, old.ID)
		if !exists {
			t.reportVanished(old, next)
			continue
		}
		if lostKeys(old, now) {
			kind := world.RegionSplit
			if t.sharding.Slots > 0 {
				kind = world.KeyMove
			}
			t.report(target.Change{Kind: kind, Done: true, Parts: t.partsOf(old, next)}, old, old.Leader)
		}
		// During a failover, a system with slots may list the old leader as a shard of its own.
		hasMembers := t.sharding.Slots == 0 || t.sharding.can(servers.AddReplica)
		if hasMembers && replicaNames(old) != replicaNames(now) {
			c := target.Change{Kind: world.MembershipChange, Done: true, Before: peersOf(old), After: peersOf(now)}
			t.report(c, now, now.Leader)
		}
		t.reportLeader(now, old.Leader)
	}
}

// reportVanished reports a range that the next list lacks. It was merged if one shard has all of its keys, and
// otherwise split by a system that gives each part a new ID. t.mu must be held.
func (t *Tracker) reportVanished(old servers.Shard, next []servers.Shard) {
	if t.sharding.Slots > 0 {
		return // a shard disappears only after its slots have moved
	}
	kind := world.RegionSplit
	if slices.ContainsFunc(next, func(s servers.Shard) bool { return !lostKeys(old, s) }) {
		kind = world.RegionMerge
	}
	t.report(target.Change{Kind: kind, Done: true, Parts: t.partsOf(old, next)}, old, old.Leader)
}

// partsOf returns the shards of the next list that hold keys or slots of old. t.mu must be held.
func (t *Tracker) partsOf(old servers.Shard, next []servers.Shard) (parts []target.Part) {
	for _, s := range next {
		if t.sharding.overlap(old, s) {
			parts = append(parts, target.Part{Region: t.records[s.ID].region, Start: s.Start})
		}
	}
	slices.SortStableFunc(parts, func(a, b target.Part) int { return cmp.Compare(a.Start, b.Start) })
	return parts
}

// reportLeader reports the leader of a shard if it is new. previous is that of the previous list, or nil.
// t.mu must be held.
func (t *Tracker) reportLeader(s servers.Shard, previous *servers.Node) {
	record := t.records[s.ID]
	if s.Leader == nil || idOf(s.Leader) == idOf(previous) {
		return
	}
	kind := world.Election
	if idOf(s.Leader) == record.transferee && t.findings.Now() <= record.transferDeadline {
		kind = world.LeaderTransfer
		record.transferee = 0 // other leaders may precede it, if the system cannot name a successor
	}
	t.report(target.Change{Kind: kind, Done: true}, s, previous, s.Leader)
}

// lostKeys reports whether a shard has fewer slots than before, or a narrower range.
func lostKeys(old, now servers.Shard) bool {
	slots := func(s servers.Shard) int {
		return xslices.Sum(s.Slots, func(r servers.SlotRange) int { return r.Last - r.First + 1 })
	}
	endsEarlier := now.End != "" && (old.End == "" || now.End < old.End)
	return slots(now) < slots(old) || now.Start > old.Start || endsEarlier
}
