package state

import (
	"slices"

	"ordeal/harness"
	"ordeal/internal/event"
	"ordeal/internal/proto/metapb"
	"ordeal/internal/proto/region"
)

// changeCounter counts the leader transfers, conf changes, splits and merges that took effect,
// whether a fault, PD, a store or a check has requested them. Every replica reports a change, but
// only the first report counts. No verdict depends on the counts.
type changeCounter struct {
	// Counts becomes harness.Summary.Changes.
	Counts map[string]int
	// transfers holds the latest transfer of each region that no election has followed.
	transfers map[uint64]event.LeaderTransferStarted
	// newest holds the descriptor of each region with the highest conf_ver.
	newest map[uint64]*metapb.Region
	// splitAt holds the version of each region before its latest split.
	splitAt map[uint64]uint64
	// merged holds the regions that were merged into others.
	merged map[uint64]bool
}

// newChangeCounter returns a counter of the changes that stores publish on bus.
func newChangeCounter(bus *event.Bus) *changeCounter {
	c := &changeCounter{
		Counts:    map[string]int{harness.LeaderTransfer: 0, harness.ConfChange: 0, harness.Split: 0, harness.Merge: 0},
		transfers: map[uint64]event.LeaderTransferStarted{},
		newest:    map[uint64]*metapb.Region{},
		splitAt:   map[uint64]uint64{},
		merged:    map[uint64]bool{},
	}
	bus.LeaderTransferStarted.On(func(e event.LeaderTransferStarted) { c.transfers[e.Region] = e })
	bus.Elected.On(c.onElected)
	bus.Started.On(func(e event.Started) { c.onRegion(e.Region) })
	bus.RegionChanged.On(func(e event.RegionChanged) { c.onRegion(e.Region) })
	bus.Split.On(c.onSplit)
	bus.MergeCommitted.On(c.onMerge)
	return c
}

// onElected counts a transfer if its transferee has won the very next term.
func (c *changeCounter) onElected(e event.Elected) {
	t, started := c.transfers[e.Region]
	if !started || e.Term <= t.Term {
		return
	}
	delete(c.transfers, e.Region)
	transferee := region.FindPeerByID(c.newest[e.Region], t.Peer)
	if e.Term == t.Term+1 && transferee.GetStoreId() == uint64(e.Store) {
		c.Counts[harness.LeaderTransfer]++
	}
}

// onRegion counts a conf change if r has new members or roles. A higher conf_ver alone does not
// suffice, because merges raise it too.
func (c *changeCounter) onRegion(r *metapb.Region) {
	old := c.newest[r.GetId()]
	if len(r.GetPeers()) == 0 || r.GetRegionEpoch().GetConfVer() <= old.GetRegionEpoch().GetConfVer() {
		return
	}
	c.newest[r.GetId()] = r
	same := func(a, b *metapb.Peer) bool { return a.GetId() == b.GetId() && a.GetRole() == b.GetRole() }
	if old != nil && !slices.EqualFunc(old.GetPeers(), r.GetPeers(), same) {
		c.Counts[harness.ConfChange]++
	}
}

// onSplit counts a split. One at several keys counts once.
func (c *changeCounter) onSplit(e event.Split) {
	id := e.Region.GetId()
	if version := e.Region.GetRegionEpoch().GetVersion(); version > c.splitAt[id] {
		c.splitAt[id] = version
		c.Counts[harness.Split]++
	}
}

// onMerge counts a merge.
func (c *changeCounter) onMerge(e event.MergeCommitted) {
	if source := e.Source.GetId(); !c.merged[source] {
		c.merged[source] = true
		c.Counts[harness.Merge]++
	}
}
