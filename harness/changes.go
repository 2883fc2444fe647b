package harness

import (
	"cmp"
	"slices"
	"sort"
	"sync" //tidy:sync a real system reports its changes from any goroutine
	"time"

	"ordeal/checker"
	"ordeal/checker/report"
	"ordeal/harness/runs"
	"ordeal/internal/xslices"
	"ordeal/nemesis"
	"ordeal/nemesis/catalog"
	"ordeal/nemesis/fault"
	"ordeal/nemesis/target"
	"ordeal/world"
)

// datedChange is a change that has taken effect between two times, or a proposal of one.
type datedChange struct {
	target.Change
	from, to world.Time
	// isOfGroup is set if the system has no regions.
	isOfGroup bool
}

// changesMax bounds the changes that a run records. It counts no later ones.
const changesMax = 300_000

// changeLog holds the changes that a target.ChangeFeed has reported since the clients started. It
// is safe for concurrent use.
type changeLog struct {
	mu      sync.Mutex
	changes []datedChange
	// since is the time from which the feed has been watched, or 0. Only the run itself accesses
	// it.
	since world.Time
}

// add records a change if it has just been proposed or has taken effect.
func (l *changeLog) add(now world.Time, c target.Change) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if (c.Done || c.Proposed || c.Kind == world.SnapshotInstall) && len(l.changes) < changesMax {
		l.changes = append(l.changes, datedChange{Change: c, from: now, to: now})
	}
}

// list returns the changes so far.
func (l *changeLog) list() []datedChange {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Clone(l.changes)
}

// changes returns the counted changes that have taken effect since the clients started. log holds
// those of the target.ChangeFeed. Without a feed, they are the ones that faults have requested and
// then observed.
func (rec *record) changes(log []datedChange) []datedChange {
	if rec.env.target == nil {
		return nil
	}
	if _, hasFeed := target.As[target.ChangeFeed](rec.env.target); hasFeed {
		isCounted := func(c datedChange) bool { return c.Done && slices.Contains(runs.CountedChanges, c.Kind) }
		return xslices.Filter(log, isCounted)
	}
	_, hasRegions := target.As[target.RegionMap](rec.env.target)
	var all []datedChange
	for _, r := range rec.env.table.All {
		// A step that replaces a node by itself does so after the clients have stopped.
		if kind := catalog.ChangeOf(r.Variant); kind != "" && r.TookEffect && r.HasSource() {
			c := target.Change{Kind: kind, Region: cmp.Or(cmp.Or(r.Regions...), report.SingleRegion), Nodes: r.Nodes}
			all = append(all, datedChange{Change: c, from: r.From(), to: r.To(), isOfGroup: !hasRegions})
		}
	}
	return all
}

// latestChangesSpan is the period before a failure that Summary.LatestChanges covers.
const latestChangesSpan = 300 * time.Millisecond

// latestChanges returns Summary.LatestChanges, which is nil without such changes.
func (rec *record) latestChanges(focus report.Focus, failedAt world.Time) nemesis.Selection {
	kinds := map[world.ChangeKind]bool{}
	for _, c := range rec.changes(rec.changeLog.list()) {
		regions := world.Objects{Regions: append(c.otherRegions(), c.Region)}
		isRecent := c.from <= failedAt && failedAt.Sub(c.to) <= latestChangesSpan
		if isRecent && focus.Rate(regions, c.from, c.to) != report.Unrelated {
			kinds[c.Kind] = true
		}
	}
	if kinds[world.RegionMerge] { // merges alone would soon run out of regions
		kinds[world.RegionSplit] = true
	}
	isChanging := func(v fault.Variant) bool { return kinds[v.Change] }
	variants := xslices.Select(nemesis.All().Variants(), isChanging, func(v fault.Variant) string { return v.Name })
	slices.Sort(variants)
	return variants
}

// countChanges returns Summary.Changes and Summary.Unobserved.
func (rec *record) countChanges() (observed, unobserved map[world.ChangeKind]int) {
	observed, unobserved = map[world.ChangeKind]int{}, map[world.ChangeKind]int{}
	for _, v := range rec.plan.variants() {
		if v.Change != "" {
			observed[v.Change] = 0
		}
	}
	if rec.env.target == nil {
		return observed, unobserved
	}
	successes := rec.successfulOps()
	span := changeWindow(rec.env.target)
	for _, c := range rec.changes(rec.changeLog.list()) {
		if !rec.duringWorkload(c.to) {
			continue
		}
		if c.isObserved(successes, span) {
			observed[c.Kind]++
		} else {
			observed[c.Kind] += 0 // the kind is possible, so it needs an entry
			unobserved[c.Kind]++
		}
	}
	return observed, unobserved
}

// successfulOps returns the successful operations of all workloads in the order of their
// invocation.
func (rec *record) successfulOps() (ops []*checker.Op) {
	isOk := func(op *checker.Op) bool { return op.Outcome == checker.Ok }
	for _, t := range rec.traffic {
		for _, recorder := range t.recs {
			ops = append(ops, xslices.Filter(recorder.Since(0), isOk)...)
		}
	}
	slices.SortFunc(ops, func(a, b *checker.Op) int { return cmp.Compare(a.Invoke, b.Invoke) })
	return ops
}

// isObserved reports whether some of the operations, which are sorted by their invocation, were
// invoked on the keys of the change within span before it, and others within span after it.
func (c datedChange) isObserved(ops []*checker.Op, span time.Duration) bool {
	anyBetween := func(from, to world.Time) bool {
		first := sort.Search(len(ops), func(i int) bool { return ops[i].Invoke >= from })
		for _, op := range ops[first:] {
			if op.Invoke >= to {
				break
			}
			if c.Affects(cmp.Or(op.Key, op.Start)) {
				return true
			}
		}
		return false
	}
	return anyBetween(c.from.Add(-span), c.to) && anyBetween(c.to, c.to.Add(span))
}
