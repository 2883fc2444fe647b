package invariants

import (
	"ordeal/checker"
	"ordeal/internal/event"
	"ordeal/world"
)

var checkMerge = property("region merged twice",
	"A merge is committed or taken back, never both, and a region becomes part of one other only.")

var checkFrozen = property("merged region not applied up to its freeze",
	"A store takes a region over only once it has applied all of that region's log.")

// mergeModel is what stores said of the merges of one region. Each is named by the log entry that froze the region.
type mergeModel struct {
	// thawed says who took which merge back, rollbacksMax of the latest.
	thawed boundedMap[world.NodeID]
	// into is the region that swallowed it, 0 if none did, at commit, as by said first.
	into, commit uint64
	by           world.NodeID
	at           world.Time
}

// joined is the event that a region became part of another one.
func (m *mergeModel) joined(region uint64) checker.Event {
	return eventAt(m.at, "store %d made region %d, frozen at %d, a part of region %d", m.by, region, m.commit, m.into)
}

// rollbacksMax is how many of its latest merges that were taken back are remembered for a region.
const rollbacksMax = 64

func watchMerges(v *Observer) {
	v.MergePrepared.On(func(e event.MergePrepared) { // stores that lag may say so long after the region has ended elsewhere
		v.countCheck(checkMerge)
		if m := &v.region(e.Region.GetId()).merge; m.into != 0 && e.Commit > m.commit {
			v.fail(checkMerge, m.joined(e.Region.GetId()),
				v.eventNow("store %d froze it again at %d, to merge it once more", e.Store, e.Commit))
		}
	})
	v.MergeRolledBack.On(func(e event.MergeRolledBack) {
		m := &v.region(e.Region.GetId()).merge
		v.countCheck(checkMerge)
		if m.into != 0 && e.Commit >= m.commit {
			v.fail(checkMerge, m.joined(e.Region.GetId()),
				v.eventNow("store %d rolled the merge back, and serves the region again", e.Store))
		}
		m.thawed.put(e.Commit, e.Store, rollbacksMax, v.clock())
	})
	v.MergeCommitted.On(v.mergeCommitted)
}

// mergeCommitted: a store made its peer of source, frozen by the log entry at commit, a part of its peer of region into.
func (v *Observer) mergeCommitted(e event.MergeCommitted) {
	into, source := e.Region.GetId(), e.Source.GetId()
	m := &v.region(source).merge
	v.countCheck(checkMerge)
	v.countCheck(checkFrozen)
	made := func() checker.Event {
		return v.eventNow("store %d made region %d, frozen at %d, a part of region %d", e.Store, source, e.Commit, into)
	}
	if i, found := m.thawed.find(e.Commit); found {
		v.fail(checkMerge,
			eventAt(m.thawed.since[i], "store %d rolled back the merge of region %d, prepared at index %d",
				m.thawed.value[i], source, e.Commit),
			made())
	}
	if m.into != 0 && (m.into != into || m.commit != e.Commit) {
		v.fail(checkMerge, m.joined(source), made())
	}
	if p := v.peer(e.Store, source); p.inOrder && p.applied < e.Commit {
		v.fail(checkFrozen, earlier("store %d had applied region %d up to %d only", e.Store, source, p.applied), made())
	}
	if m.into == 0 {
		m.into, m.commit, m.by, m.at = into, e.Commit, e.Store, v.clock()
	}
}

// endOf returns how a region ended: its field into is 0 if it has not, as far as anybody has said.
func (v *Observer) endOf(region uint64) mergeModel {
	if r := v.regions[region]; r != nil {
		return r.merge
	}
	return mergeModel{}
}
