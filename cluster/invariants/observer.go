package invariants

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/tidwall/btree"

	"ordeal/checker"
	"ordeal/internal/event"
	"ordeal/internal/xslices"
	"ordeal/world"
)

// repeatsMax is how many violations of each invariant are kept; the rest is only counted.
const repeatsMax = 5

// Observer listens to a cluster while it runs, and records which invariants it breaks. It never panics.
//
// It belongs to a simulated cluster and is used by one goroutine. Its memory is bounded by the number of regions and
// stores, not by the length of the run.
type Observer struct {
	*event.Bus
	// View is the cluster as it is now. Without one, what needs it is not checked.
	View event.View
	// Limits are for the looks at the whole cluster.
	Limits Limits

	// now stamps violations. It may be nil.
	now func() world.Time
	// commits is how many commits a store's disk has, and how many of them are durable. It may be nil.
	commits func(world.NodeID) (made, durable uint64)
	// looked counts how often there was something to check, by check.
	looked     []uint64
	violations []checker.Violation
	count      int
	// parent has the violations of an observer of other groups, whose messages rename rewrites.
	parent *Observer
	rename func(text string) string

	// What invariants share: regions, and stores' peers of them.
	regions map[uint64]*regionModel
	peers   map[peerKey]*peerState
	// last is the peer that was asked for last.
	last    *peerState
	lastKey peerKey
	// on are the regions that each store has ever reported.
	on map[world.NodeID][]uint64
	// ended are the regions that lost their last peer, the newest endedMax of them.
	ended []uint64
	// committed tells of each entry that is known to be committed for the first time.
	committed event.Topic[entryCommitted]
	// mergeTargets are the regions that have taken over others.
	mergeTargets map[uint64]uint64
	// ids are what ids stand for.
	ids boundedMap[idOwner]
	// look has the whole cluster looked at, anyLook also that of a run with many regions. sight is the last look.
	look, anyLook event.Topic[*sight]
	sight         sight
	// pairs are the hashes of all pairs that there are, by key.
	pairs btree.Map[string, uint64]
}

// New returns an observer that listens to all stores. now stamps its violations; it may be nil.
func New(now func() world.Time, stores *event.Bus) *Observer {
	v := &Observer{Bus: stores, now: now, looked: make([]uint64, checks), regions: map[uint64]*regionModel{},
		peers: map[peerKey]*peerState{}, on: map[world.NodeID][]uint64{}, mergeTargets: map[uint64]uint64{}}
	for _, one := range all {
		one.watch(v)
	}
	v.followPeers()
	return v
}

// Of returns an observer of other groups. It shares nothing with this one but the list of violations.
// rename replaces the stores and regions in a message by the names of those groups' nodes.
func (v *Observer) Of(rename func(text string) string, members *event.Bus) *Observer {
	of := New(v.now, members)
	of.commits, of.looked, of.parent, of.rename = v.commits, v.looked, v, rename
	return of
}

// WatchDisks gives the invariants the number of commits of each store's disk, and how many of them are durable.
func (v *Observer) WatchDisks(commits func(world.NodeID) (made, durable uint64)) { v.commits = commits }

// Violations returns the first violations, at most repeatsMax of each invariant, in the order in which they happened.
func (v *Observer) Violations() []checker.Violation { return v.violations }

// Count is how many violations there were, kept or not.
func (v *Observer) Count() int { return v.count }

// Result is the verdict so far: FAIL if there was a violation, else OK.
func (v *Observer) Result() checker.Result {
	r := checker.Result{Verdict: checker.OK, Violations: v.violations}
	if v.count > 0 {
		r.Lower(checker.FAIL, "%s", v.violations[0].Title())
	}
	if v.count > 1 {
		r.Reasons = append(r.Reasons, fmt.Sprintf("%d violations of the store's invariants in all", v.count))
	}
	return r
}

// CheckCounts says how often there was something to check, for each invariant.
func (v *Observer) CheckCounts() []checker.CheckCount {
	var counts []checker.CheckCount
	for _, one := range all {
		for _, c := range one.checks {
			counts = append(counts, checker.CheckCount{Property: c.Property, Times: v.looked[c.place]})
		}
	}
	return counts
}

// countCheck counts that there was something to check.
func (v *Observer) countCheck(c *check) { v.looked[c.place]++ }

// fail records a violation, told by what has led to it.
func (v *Observer) fail(c *check, events ...checker.Event) {
	to, about := v, ""
	if v.parent != nil {
		to = v.parent
		for i := range events {
			events[i].What = v.rename(events[i].What)
		}
	}
	to.count++
	if first := slices.IndexFunc(to.violations, func(v checker.Violation) bool { return v.Check == c.Title }); first >= 0 {
		if to.violations[first].Count++; to.violations[first].Count > repeatsMax {
			return
		}
	}
	found := checker.Violation{At: v.clock(), Count: 1}
	found.Of(c.Property)
	found.SetEvents(events...)
	said := xslices.Map(found.Events, func(e checker.Event) string { return e.What })
	if found.At != 0 {
		about = "at " + checker.Clock(found.At) + ": "
	}
	found.Message = about + strings.Join(said, "; ")
	to.violations = append(to.violations, found)
}

// clock is the time, 0 if nobody keeps it.
func (v *Observer) clock() world.Time {
	if v.now == nil {
		return 0
	}
	return v.now()
}

// before is the time so long ago, 0 if nobody keeps it.
func (v *Observer) before(ago time.Duration) world.Time { return max(0, v.clock().Add(-ago)) }

// eventAt is an event of a time that is known, or 0.
func eventAt(at world.Time, format string, args ...any) checker.Event {
	return checker.Event{At: at, What: fmt.Sprintf(format, args...)}
}

// earlier is an event of a time that is not known.
func earlier(format string, args ...any) checker.Event { return eventAt(0, format, args...) }

// eventNow is an event of this moment.
func (v *Observer) eventNow(format string, args ...any) checker.Event {
	return eventAt(v.clock(), format, args...)
}
