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

// repeatsMax is the number of violations that are kept per invariant. Further violations are only
// counted.
const repeatsMax = 5

// Observer subscribes to the events of a running cluster and records invariant violations. It never
// panics.
//
// An Observer belongs to one simulated cluster and is not safe for concurrent use. Its memory use
// is bounded by the number of regions and stores, not by the length of the run.
type Observer struct {
	*event.Bus
	// View provides the current state of the cluster. If it is nil, the checks that need it are
	// skipped.
	View event.View
	// Limits holds the bounds for the liveness checks.
	Limits Limits

	// now returns the timestamp for violations. It may be nil.
	now func() world.Time
	// commits returns the number of commits on a store's disk, and how many of them are durable. It
	// may be nil.
	commits func(world.NodeID) (made, durable uint64)
	// checkCounts counts how often each invariant was evaluated.
	checkCounts []uint64
	violations  []checker.Violation
	count       int
	// parent, if not nil, receives this observer's violations after rename has rewritten their
	// messages.
	parent *Observer
	rename func(text string) string

	// regions and peers hold the state that the invariants share.
	regions map[uint64]*regionModel
	peers   map[peerKey]*peerState
	// last caches the result of the most recent peer lookup.
	last    *peerState
	lastKey peerKey
	// on lists the regions that each store has ever reported.
	on map[world.NodeID][]uint64
	// ended lists the latest endedMax regions that lost their last peer.
	ended []uint64
	// committed publishes each entry when it is first known to be committed.
	committed event.Topic[entryCommitted]
	// mergeTargets maps each merged region to its target.
	mergeTargets map[uint64]uint64
	// ids maps each allocated ID to its user.
	ids boundedMap[idOwner]
	// polled publishes each full poll, and anyPolled every poll, even in runs with many regions.
	// lastPoll is the latest poll.
	polled, anyPolled event.Topic[*pollState]
	lastPoll          pollState
	// pairs holds the hash of every existing key-value pair, by key.
	pairs btree.Map[string, uint64]
}

// New returns an Observer that subscribes to the events of all stores. The now function timestamps
// violations and may be nil.
func New(now func() world.Time, stores *event.Bus) *Observer {
	v := &Observer{Bus: stores, now: now, checkCounts: make([]uint64, checks), regions: map[uint64]*regionModel{},
		peers: map[peerKey]*peerState{}, on: map[world.NodeID][]uint64{}, mergeTargets: map[uint64]uint64{}}
	for _, one := range all {
		one.watch(v)
	}
	v.followPeers()
	return v
}

// Of returns an Observer for a separate set of Raft groups, such as PD's. It reports its violations
// and check counts to v but keeps its own state. The rename function replaces the store and region
// names in a message with the names used by those groups.
func (v *Observer) Of(rename func(text string) string, members *event.Bus) *Observer {
	of := New(v.now, members)
	of.commits, of.checkCounts, of.parent, of.rename = v.commits, v.checkCounts, v, rename
	return of
}

// WatchDisks sets the function that returns the number of commits on a store's disk, and how many
// of them are durable.
func (v *Observer) WatchDisks(commits func(world.NodeID) (made, durable uint64)) { v.commits = commits }

// Violations returns the first few violations of each invariant, in the order in which they
// occurred.
func (v *Observer) Violations() []checker.Violation { return v.violations }

// Count returns the total number of violations, including those that were not kept.
func (v *Observer) Count() int { return v.count }

// Result returns the verdict so far: FAIL if there was a violation, and OK otherwise.
func (v *Observer) Result() checker.Result {
	r := checker.Result{Verdict: checker.OK, Violations: v.violations}
	if v.count > 0 {
		r.Lower(checker.FAIL, "%s", v.violations[0].Title())
	}
	if v.count > 1 {
		r.Reasons = append(r.Reasons, fmt.Sprintf("%d invariant violations in total", v.count))
	}
	return r
}

// CheckCounts returns how often each invariant was evaluated.
func (v *Observer) CheckCounts() []checker.CheckCount {
	var counts []checker.CheckCount
	for _, one := range all {
		for _, c := range one.checks {
			counts = append(counts, checker.CheckCount{Property: c.Property, Times: v.checkCounts[c.index]})
		}
	}
	return counts
}

// countCheck counts one evaluation of an invariant.
func (v *Observer) countCheck(c *check) { v.checkCounts[c.index]++ }

// fail records a violation with the events that led to it.
func (v *Observer) fail(c *check, events ...checker.Event) {
	to, about := v, ""
	if v.parent != nil {
		to = v.parent
		for i := range events {
			events[i].Text = v.rename(events[i].Text)
		}
	}
	to.count++
	if first := slices.IndexFunc(to.violations, func(v checker.Violation) bool { return v.Check == c.Title }); first >= 0 {
		if to.violations[first].Count++; to.violations[first].Count > repeatsMax {
			return
		}
	}
	found := checker.Violation{At: v.clock(), Count: 1}
	found.SetProperty(c.Property)
	found.SetEvents(events...)
	texts := xslices.Map(found.Events, func(e checker.Event) string { return e.Text })
	if found.At != 0 {
		about = "at " + checker.Clock(found.At) + ": "
	}
	found.Message = about + strings.Join(texts, "; ")
	to.violations = append(to.violations, found)
}

// clock returns the current time, or 0 if the observer has no clock.
func (v *Observer) clock() world.Time {
	if v.now == nil {
		return 0
	}
	return v.now()
}

// before returns the current time minus ago, or 0 if the observer has no clock.
func (v *Observer) before(ago time.Duration) world.Time { return max(0, v.clock().Add(-ago)) }

// eventAt returns an event at the given time. A time of 0 means unknown.
func eventAt(at world.Time, format string, args ...any) checker.Event {
	return checker.Event{At: at, Text: fmt.Sprintf(format, args...)}
}

// earlier returns an event at an unknown time.
func earlier(format string, args ...any) checker.Event { return eventAt(0, format, args...) }

// eventNow returns an event at the current time.
func (v *Observer) eventNow(format string, args ...any) checker.Event {
	return eventAt(v.clock(), format, args...)
}
