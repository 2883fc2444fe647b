package shards

import (
	"bytes"
	"slices"

	"ordeal/checker/report"
	"ordeal/internal/xslices"
	"ordeal/nemesis/target"
	"ordeal/servers"
	"ordeal/world"
)

// timelineEntriesMax bounds the ranges, and the leaders, of a shardTimeline. Later ones are dropped.
const timelineEntriesMax = 50_000

// shardTimeline holds the history of the regions for the report. Its times are those of polls, and so are
// late by up to one interval. The zero value is empty.
type shardTimeline struct {
	// ranges is sorted by start time.
	ranges []report.Range
	// leaders is sorted by time. The terms are unknown.
	leaders []report.Leader
	// open maps each current region to the index of its latest range.
	open map[uint64]int
	// leaderOf maps each region to its latest leader.
	leaderOf map[uint64]world.NodeID
	// roles records the roles as the lists show them. The replicas' own views are unknown.
	roles report.RoleLog
	// slots holds the hash slots that each region had at each version of its roles.
	slots map[regionVersion][]servers.SlotRange
}

// regionVersion identifies the keys of a region at some time.
type regionVersion struct{ region, version uint64 }

// recordRoles records the roles in the next list of shards. t.mu must be held.
func (t *Tracker) recordRoles(next []servers.Shard) {
	l, now := &t.timeline, t.findings.Now()
	for _, old := range t.current {
		s, _ := findShard(next, old.ID)
		for _, n := range old.Replicas {
			if !hasNode(s.Replicas, n) {
				l.roles.End(now, idOf(n), t.records[old.ID].region)
			}
		}
	}
	if l.slots == nil {
		l.slots = map[regionVersion][]servers.SlotRange{}
	}
	for _, s := range next {
		record := t.records[s.ID]
		l.slots[regionVersion{region: record.region, version: record.keyChanges}] = s.Slots
		for _, p := range peersOf(s) {
			role := report.Role{Region: record.region, Node: p.Store, Kind: report.Following}
			role.Version, role.Keys = record.keyChanges, rangeOf(s)
			if p.Store == idOf(s.Leader) {
				role.Kind = report.Leading
			} else if p.Learner {
				role.Kind = report.Learning
			}
			l.roles.Set(now, role)
		}
	}
}

// record adds the changes that have led to the given regions.
func (l *shardTimeline) record(now world.Time, regions []target.Region) {
	if len(l.ranges) >= timelineEntriesMax || len(l.leaders) >= timelineEntriesMax {
		return
	}
	for _, i := range l.open {
		l.ranges[i].To = now // unless the region turns out to have kept its keys
	}
	open := map[uint64]int{}
	leaderOf := map[uint64]world.NodeID{}
	for _, r := range regions {
		i, existed := l.open[r.ID]
		if !existed || !bytes.Equal(l.ranges[i].Start, r.Start) || !bytes.Equal(l.ranges[i].End, r.End) {
			i = len(l.ranges)
			l.ranges = append(l.ranges, report.Range{Region: r.ID, Start: r.Start, End: r.End, From: now})
		}
		open[r.ID] = i
		latest := &l.ranges[i]
		latest.To = report.Open
		for _, p := range r.Peers {
			if !slices.Contains(latest.Stores, p.Store) {
				latest.Stores = append(latest.Stores, p.Store)
			}
		}
		if r.Leader != l.leaderOf[r.ID] {
			l.leaders = append(l.leaders, report.Leader{Region: r.ID, Store: r.Leader, From: now})
		}
		leaderOf[r.ID] = r.Leader
	}
	l.open = open
	l.leaderOf = leaderOf
}

// PastLeaders returns the leaders of all regions so far, sorted by time.
func (t *Tracker) PastLeaders() []report.Leader {
	t.mu.Lock()
	defer t.mu.Unlock()
	return slices.Clone(t.timeline.leaders)
}

// PastHolders returns the regions that have held one of the keys during [from, to]. A list may show a change
// late, by up to one poll.
func (t *Tracker) PastHolders(keys []string, from, to world.Time) (regions []uint64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, role := range t.timeline.roles.Roles() {
		s := servers.Shard{Slots: t.timeline.slots[regionVersion{region: role.Region, version: role.Version}]}
		held := t.changeOf(role.Region, s)
		held.Keys = role.Keys
		if role.From <= to.Add(t.pollInterval()) && role.To >= from && slices.ContainsFunc(keys, held.Affects) {
			regions = append(regions, role.Region)
		}
	}
	return xslices.SortedSet(regions)
}

// AddToReport adds the history and the final state of the regions to a page.
func (t *Tracker) AddToReport(page *report.Data) {
	t.mu.Lock()
	defer t.mu.Unlock()
	page.Ranges = slices.Clone(t.timeline.ranges)
	for _, role := range t.timeline.roles.Roles() {
		if t.sharding.Slots > 0 {
			s := servers.Shard{Slots: t.timeline.slots[regionVersion{region: role.Region, version: role.Version}]}
			role.Except = page.KeysOutside(t.changeOf(role.Region, s).Holds)
		}
		page.Roles = append(page.Roles, role)
	}
	for _, r := range t.regionsLocked() {
		final := report.Region{ID: r.ID, Start: r.Start, End: r.End, ConfVer: r.ConfVer, Version: r.Version}
		for _, p := range r.Peers {
			final.Peers = append(final.Peers, p.Store)
		}
		page.Regions = append(page.Regions, final)
	}
}
