package shards

import (
	"cmp"
	"slices"

	"ordeal/harness/process"
	"ordeal/internal/xslices"
	"ordeal/nemesis/target"
	"ordeal/world"
)

// This file implements target.ChangeFeed. A change is announced when Ordeal requests it, and is done when
// the list of shards shows it. One that the system starts by itself is only seen in that list, so up to one
// interval of the polling late.

// requestedKinds maps the roles to the kinds of the changes that they request.
var requestedKinds = map[process.ShardRole]target.ChangeKind{
	process.TransferShard:   target.LeaderTransfer,
	process.SplitShard:      target.RegionSplit,
	process.BatchSplitShard: target.RegionSplit,
	process.MergeShard:      target.RegionMerge,
	process.MoveShard:       target.KeyMove,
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
func (t *Tracker) changeOf(region uint64, s process.Shard) target.Change {
	if t.sharding.Slots > 0 {
		return target.Change{Region: region, Holds: func(key string) bool { return t.sharding.holds(s, key) }}
	}
	return target.Change{Region: region, Keys: world.KeyRange{Start: s.Start, End: s.End}}
}

// report notifies the watchers of a change of a listed shard. The nodes may be nil. t.mu must be held.
func (t *Tracker) report(kind target.ChangeKind, done bool, s process.Shard, nodes ...*process.Node) {
	c := t.changeOf(t.records[s.ID].region, s)
	c.Kind = kind
	c.Done = done
	c.Nodes = xslices.Select(nodes, func(n *process.Node) bool { return n != nil }, idOf)
	for _, notify := range t.watchers {
		(*notify)(c)
	}
}

// announce reports a change that is about to be requested.
func (t *Tracker) announce(c process.ShardChange) {
	t.mu.Lock()
	defer t.mu.Unlock()
	record := t.records[c.Shard.ID]
	if record == nil {
		return // a repair concerns no shard
	}
	if c.Role == process.TransferShard {
		record.transferee = idOf(c.To)
		record.transferDeadline = t.findings.Now().Add(changeTimeoutMax + changeElections*t.params.Election)
	}
	t.report(cmp.Or(requestedKinds[c.Role], target.MembershipChange), false /* done */, c.Shard, c.From, c.To)
}

// reportDifferences reports how the next list of shards differs from the current one. t.mu must be held.
func (t *Tracker) reportDifferences(next []process.Shard) {
	for _, old := range t.current {
		now, exists := findShard(next, old.ID)
		if !exists {
			t.reportVanished(old, next)
			continue
		}
		if lostKeys(old, now) {
			kind := target.RegionSplit
			if t.sharding.Slots > 0 {
				kind = target.KeyMove
			}
			t.report(kind, true /* done */, old, old.Leader)
		}
		// During a failover, a system with slots may list the old leader as a shard of its own.
		hasMembers := t.sharding.Slots == 0 || t.sharding.can(process.AddReplica)
		if hasMembers && replicaNames(old) != replicaNames(now) {
			t.report(target.MembershipChange, true /* done */, now, now.Leader)
		}
		t.reportLeader(now, old.Leader)
	}
}

// reportVanished reports a range that the next list lacks. It was merged if one shard has all of its keys, and
// otherwise split by a system that gives each part a new ID. t.mu must be held.
func (t *Tracker) reportVanished(old process.Shard, next []process.Shard) {
	if t.sharding.Slots > 0 {
		return // a shard disappears only after its slots have moved
	}
	kind := target.RegionSplit
	if slices.ContainsFunc(next, func(s process.Shard) bool { return !lostKeys(old, s) }) {
		kind = target.RegionMerge
	}
	t.report(kind, true /* done */, old, old.Leader)
}

// reportLeader reports the leader of a shard if it is new. previous is that of the previous list, or nil.
// t.mu must be held.
func (t *Tracker) reportLeader(s process.Shard, previous *process.Node) {
	record := t.records[s.ID]
	if s.Leader == nil || idOf(s.Leader) == idOf(previous) {
		return
	}
	kind := target.Election
	if idOf(s.Leader) == record.transferee && t.findings.Now() <= record.transferDeadline {
		kind = target.LeaderTransfer
	}
	record.transferee = 0
	t.report(kind, true /* done */, s, previous, s.Leader)
}

// lostKeys reports whether a shard has fewer slots than before, or a narrower range.
func lostKeys(old, now process.Shard) bool {
	slots := func(s process.Shard) int {
		return xslices.Sum(s.Slots, func(r process.SlotRange) int { return r.Last - r.First + 1 })
	}
	endsEarlier := now.End != "" && (old.End == "" || now.End < old.End)
	return slots(now) < slots(old) || now.Start > old.Start || endsEarlier
}
