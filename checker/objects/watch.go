package objects

import (
	"cmp"
	"maps"
	"math"
	"slices"
	"sort"

	"ordeal/checker"
	"ordeal/internal/xslices"
)

// The watch model checks the watches of a store with revisions. All operations have the empty key,
// because the store is one object.
//
// The check first reconstructs the store's changes. An acknowledged commit lists all changes of its
// revision. A commit of unknown outcome counts only as far as a response revealed it, so it never
// makes an event obligatory unless it certainly took effect. Each watch is then compared with these
// changes. Each kind of anomaly is reported once, so that a frequent one does not hide the others.

// The guarantees of watches. The first six have the names that etcd's documentation uses.
const (
	ordered   = "Ordered: a watch delivers events in the order of their revisions."
	unique    = "Unique: a watch delivers no event twice."
	reliable  = "Reliable: a watch skips no event that matches it."
	atomic    = "Atomic: a watch delivers all events of a revision in one response."
	resumable = "Resumable: a watch starts exactly at its start revision, " +
		"and is canceled only by a compaction of revisions that it needs."
	bookmarkable = "Bookmarkable: a progress notification follows all events up to its revision, " +
		"and a watch can be resumed after it."
	faithful = "An event matches its watch, and describes a change that a client made."
)

// wrongVersionName is the anomaly of an event whose version contradicts other changes of its key.
const wrongVersionName = "event with the wrong version"

// watchID identifies a watch. Its number is unique only among the watches of its client.
type watchID struct {
	client int
	number int64
}

// checkWatches adds its violations to k. It always returns nil, since there may be several.
func checkWatches(k *keyHistory) *violation {
	l := &changeLog{
		keyHistory: k,
		changes:    map[changeID]knownChange{},
		writers:    map[checker.KV][]*checker.Op{},
		commits:    map[int64]*checker.Op{},
		revisions:  map[*checker.Op]int64{},
	}

	// watches holds the responses of each watch.
	watches := map[watchID][]*checker.Op{}
	// Failed commits are included, so that an event with one of their values can name its writer.
	for _, o := range slices.Concat(k.failed, k.ops) {
		switch {
		case o.Kind == checker.Commit:
			l.addCommit(o)
		case o.Kind == checker.Notify && o.Outcome == checker.Ok:
			id := watchID{client: o.Client, number: o.Feed.Watch.ID}
			watches[id] = append(watches[id], o)
		case o.Kind == checker.GetAt && o.Outcome == checker.Ok && o.Revision != 0:
			l.pastReads = append(l.pastReads, o)
		}
	}

	if len(k.Violations) > 0 {
		return nil // the store has no single sequence of changes to compare watches with
	}
	responses := xslices.Filter(k.ops, func(o *checker.Op) bool { return o.Feed != nil && o.Outcome == checker.Ok })
	for _, o := range responses {
		for _, e := range o.Feed.Events {
			l.observe(o, e)
			if e.Prev != nil {
				l.observe(o, *e.Prev)
			}
		}
	}

	l.sorted = slices.SortedFunc(maps.Values(l.changes), func(a, b knownChange) int {
		return cmp.Or(cmp.Compare(a.Revision, b.Revision), cmp.Compare(a.Key, b.Key))
	})
	l.checkPredecessors(responses)
	l.checkPartialVersions(responses)
	byFirstResponse := func(a, b []*checker.Op) int { return a[0].ID - b[0].ID }
	for _, ops := range slices.SortedFunc(maps.Values(watches), byFirstResponse) {
		l.checkWatch(ops)
	}
	return nil
}

// report adds a violation that is not known, or counts it if there is one of that name. other may be nil. The
// remaining arguments are those of checker.NewViolation.
func (l *changeLog) report(name, guarantee string, wrong, other *checker.Op, format string, facts ...any) {
	if i := slices.IndexFunc(l.Violations, func(v violation) bool { return v.Check == name }); i >= 0 {
		l.Violations[i].Count++
		return
	}
	evidence := []*checker.Op{cmp.Or(other, wrong), cmp.Or(l.watchStart, wrong)}
	v := checker.NewViolation(wrong, evidence, ": "+format, facts...).Named(name)
	v.Check = name
	v.Guarantee = guarantee
	v.Count = 1
	if !l.isKnown(v) {
		l.Add(v)
	}
}

// position is a revision that a watch has reached, and the response that reached it.
type position struct {
	revision int64
	// op is nil until the watch has reached a revision.
	op *checker.Op
}

// checkWatch checks the responses of one watch, in the order of their arrival. ops must not be
// empty. Each event is reported for the first guarantee that it breaks.
func (l *changeLog) checkWatch(ops []*checker.Op) {
	w := ops[0].Feed.Watch
	delivered := map[changeID]*checker.Op{}
	// from is the first revision that the watch must deliver. A watch without a start revision
	// starts at the latest after the revision of its first response.
	from := cmp.Or(w.From, math.MaxInt64)
	var start *checker.Op // the response that has revealed from

	// event and progress are the highest revisions that events and progress notifications have
	// reached so far.
	var event, progress position
	for _, o := range ops {
		n := o.Feed
		if w.From == 0 && (n.Started || (o == ops[0] && n.IsProgress())) {
			from = min(from, n.Revision+1)
			start = cmp.Or(start, o)
		}
		switch {
		case n.Compacted != 0 && n.Compacted <= max(w.From, event.revision+1):
			// Progress notifications do not count: a server need not remember them.
			l.report("needless cancellation of a watch", resumable, o, event.op,
				"the watch needed no revision before %d", max(w.From, event.revision+1))
		case !n.IsProgress():
		case n.Revision < w.From-1:
			l.report("progress notification before the start revision", bookmarkable, o, nil,
				"resuming after it would deliver events before the start revision")
		case n.Revision < max(event.revision, progress.revision):
			l.report("progress notification goes back", bookmarkable, o, event.op, "the watch had reached revision %d",
				max(event.revision, progress.revision))
		case n.Revision > progress.revision:
			progress = position{revision: n.Revision, op: o}
		}
		for _, e := range o.Feed.Events {
			first := delivered[idOf(e)]
			switch {
			case !w.Matches(e):
				l.report("event that does not match the watch", faithful, o, nil, "the span or a filter excludes %s", e)
			case e.Revision < w.From:
				l.report("event before the start revision", resumable, o, nil, "%s precedes the start revision", e)
			case first != nil:
				l.report("duplicate event", unique, o, first, "%s had been delivered at %s", e, first.Return)
			case e.Revision < event.revision:
				l.report("event out of order", ordered, o, event.op, "%s came after revision %d", e, event.revision)
			case e.Revision <= progress.revision:
				l.report("progress notification ahead of events", bookmarkable, o, progress.op,
					"%s came after progress at revision %d", e, progress.revision)
			case e.Revision == event.revision && event.op != o:
				l.report("revision split across responses", atomic, o, event.op,
					"%s came after the other events of its revision", e)
			}
			if w.From == 0 && event.op == nil {
				from = min(from, e.Revision)
				start = cmp.Or(start, o)
			}
			delivered[idOf(e)] = o
			if e.Revision > event.revision {
				event = position{revision: e.Revision, op: o}
			}
		}
	}
	l.watchStart = start
	for hasMore := true; hasMore; {
		known := l.known
		from = l.checkGaps(ops, delivered, from, max(event.revision, progress.revision))
		hasMore = l.known > known
	}
	l.watchStart = nil
}

// checkGaps reports the first run of changes between the revisions from and to that a watch never
// delivered. The anomaly is a missing delete if the run has only deletes.
//
// Both bounds are inclusive. ops holds the responses of the watch, and delivered maps each change
// to a response that had it. The result is the revision after the gap.
func (l *changeLog) checkGaps(ops []*checker.Op, delivered map[changeID]*checker.Op, from, to int64) int64 {
	var gap []knownChange
	kind := "delete"
	where := "at the start of a watch"
	first := sort.Search(len(l.sorted), func(i int) bool { return l.sorted[i].Revision >= from })
	for _, c := range l.sorted[first:] {
		arrived := delivered[idOf(c.Change)] != nil
		pastGap := arrived && len(gap) > 0 && c.Revision > gap[0].Revision
		if c.Revision > to || pastGap {
			break
		}
		if !arrived && ops[0].Feed.Watch.Matches(c.Change) {
			gap = append(gap, c)
			if !c.Deleted {
				kind = "put"
			}
		}
	}

	if len(gap) == 0 {
		return to
	}
	revision := gap[0].Revision
	guarantee := resumable
	reaches := func(e checker.Change) bool { return e.Revision >= revision }

	// The wrong response is the first one that went past the gap.
	wrong := slices.IndexFunc(ops, func(o *checker.Op) bool { return slices.ContainsFunc(o.Feed.Events, reaches) })
	precedes := func(o *checker.Op) bool { return len(o.Feed.Events) > 0 && !reaches(o.Feed.Events[0]) }
	if wrong < 0 {
		// No later event shows whether the change was lost or the notification was early.
		wrong = slices.IndexFunc(ops, func(o *checker.Op) bool {
			return o.Feed.IsProgress() && o.Feed.Revision >= revision
		})
		where = "before a progress notification"
		guarantee = bookmarkable
	} else if slices.ContainsFunc(ops, precedes) {
		where = "in the middle of a watch"
		guarantee = reliable
	}
	l.report("missing "+kind+" "+where, guarantee, ops[wrong], gap[0].observer,
		"%s was skipped (consecutive missing events: %d)", gap[0].Change, len(gap))
	return gap[len(gap)-1].Revision + 1
}
