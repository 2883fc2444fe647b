package shards

import (
	"bytes"
	"cmp"
	"slices"

	"ordeal/checker/report"
	"ordeal/nemesis/target"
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

// AddToReport adds the history and the final state of the regions to a page.
func (t *Tracker) AddToReport(page *report.Data) {
	t.mu.Lock()
	defer t.mu.Unlock()
	page.Ranges = slices.Clone(t.timeline.ranges)
	page.Leaders = slices.Clone(t.timeline.leaders)
	slices.SortStableFunc(page.Leaders, func(a, b report.Leader) int { return cmp.Compare(a.Region, b.Region) })
	for _, r := range t.regionsLocked() {
		final := report.Region{ID: r.ID, Start: r.Start, End: r.End, ConfVer: r.ConfVer, Version: r.Version}
		for _, p := range r.Peers {
			final.Peers = append(final.Peers, p.Store)
		}
		page.Regions = append(page.Regions, final)
	}
}
