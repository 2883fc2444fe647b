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

// changeID identifies a change. A commit changes each key at most once.
type changeID struct {
	revision int64
	key      string
}

// idOf returns the ID of a change.
func idOf(c checker.Change) changeID { return changeID{revision: c.Revision, key: c.Key} }

// knownChange is a change, and the operation that revealed it.
type knownChange struct {
	checker.Change
	// observer is shown as evidence in violations.
	observer *checker.Op
}

// changeLog holds the known changes of a store.
type changeLog struct {
	*keyHistory
	// changes holds every change that a response has revealed or implied.
	changes map[changeID]knownChange
	// sorted holds the changes in the order of their revisions, once all are known.
	sorted []knownChange
	// writers maps each put to the commits that have requested it.
	writers map[checker.KV][]*checker.Op
	// commits maps a revision to the commit that is known to have created it.
	commits map[int64]*checker.Op
	// revisions is the inverse of commits.
	revisions map[*checker.Op]int64
	// indeterminate holds the commits of unknown outcome.
	indeterminate []*checker.Op
	// pastReads holds the linearizable reads of past revisions.
	pastReads []*checker.Op
}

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

// report adds a violation, or counts it if there is one of that name. other may be nil. The
// remaining arguments are those of checker.NewViolation.
func (l *changeLog) report(name, guarantee string, wrong, other *checker.Op, format string, facts ...any) {
	if i := slices.IndexFunc(l.Violations, func(v violation) bool { return v.Check == name }); i >= 0 {
		l.Violations[i].Count++
		return
	}
	v := checker.NewViolation(wrong, []*checker.Op{cmp.Or(other, wrong)}, ": "+format, facts...).Named(name)
	v.Check = name
	v.Guarantee = guarantee
	v.Count = 1
	l.Add(v)
}

// addCommit records the writes of a commit, whatever its outcome, and the changes that its response
// lists. It reports a violation if another commit has already claimed the revision.
func (l *changeLog) addCommit(o *checker.Op) {
	for _, w := range o.Feed.Writes {
		if !w.Deleted {
			put := checker.KV{Key: w.Key, Value: w.Value}
			l.writers[put] = append(l.writers[put], o)
		}
	}
	if o.Outcome == checker.Unknown {
		l.indeterminate = append(l.indeterminate, o)
	}
	for _, e := range o.Feed.Events {
		if other := l.commits[e.Revision]; other != nil && other != o {
			l.report("two commits at one revision", "Each commit creates a new revision.", o, nil,
				"%s created the same revision", other)
		}
		l.commits[e.Revision] = o
		l.revisions[o] = e.Revision
		l.changes[idOf(e)] = knownChange{Change: e, observer: o}
	}
}

// writerOf returns the commit that best explains a put that o has reported, or nil if none has its
// value. ambiguous is set if several commits of unknown outcome explain it.
func (l *changeLog) writerOf(o *checker.Op, c checker.Change) (writer *checker.Op, ambiguous bool) {
	all := l.writers[checker.KV{Key: c.Key, Value: c.Value}]
	if len(all) == 0 {
		return nil, false
	}
	if creator := l.commits[c.Revision]; slices.Contains(all, creator) {
		return creator, false
	}
	possible := xslices.Filter(all, func(w *checker.Op) bool {
		return w.Outcome == checker.Unknown && w.Invoke <= o.Return && l.revisions[w] == 0
	})
	if len(possible) == 0 {
		return all[len(all)-1], false
	}
	return possible[0], len(possible) > 1
}

// observe checks a change that o reported against the commits and the earlier reports, and adds it
// to the known changes if it is possible.
func (l *changeLog) observe(o *checker.Op, c checker.Change) {
	had, isKnown := l.changes[idOf(c)]
	creator := l.commits[c.Revision]
	writer, ambiguous := l.writerOf(o, c)
	if o.Feed.Watch.Versions != checker.AllVersions {
		c.Version, c.Created = had.Version, had.Created // left to checkPartialVersions
	}
	// A delete has no value that identifies its commit, so any commit of unknown outcome that
	// covers the key and was invoked in time may explain it.
	mayHaveDeleted := func(w *checker.Op) bool {
		deletesKey := func(d checker.Change) bool { return d.Deleted && d.Contains(c.Key) }
		mayHaveCreated := (creator == nil || creator == w) && w.Invoke <= o.Return
		return mayHaveCreated && slices.ContainsFunc(w.Feed.Writes, deletesKey)
	}

	unwritten := writer == nil || writer.Outcome == checker.Failed || writer.Invoke > o.Return
	// The revision may be known to have another commit, or the commit to have another revision.
	otherCreator := creator != nil && creator != writer
	otherRevision := l.revisions[writer] != 0 && l.revisions[writer] != c.Revision

	switch {
	case c.Deleted && !had.Deleted && !slices.ContainsFunc(l.indeterminate, mayHaveDeleted), !c.Deleted && unwritten:
		l.report("event without a write", faithful, o, cmp.Or(writer, creator), "no commit can have caused %s", c)
	case !c.Deleted && (otherCreator || otherRevision):
		l.report("event at the wrong revision", faithful, o, creator,
			"%s was written by %s, which did not create that revision", c, writer)
	case isKnown && had.Deleted != c.Deleted,
		had.Version != 0 && (had.Version != c.Version || had.Created != c.Created):
		l.report(wrongVersionName, faithful, o, had.observer,
			"%s has version %d and create revision %d, but had %d and %d in another response",
			c, c.Version, c.Created, had.Version, had.Created)
	case isKnown && !c.Deleted && had.Value != c.Value:
		l.report("event at the wrong revision", faithful, o, had.observer, "%s contradicts %s", c, had.Change)
	case !isKnown && !c.Deleted && !ambiguous:
		// The commit took effect, and so did its other puts. Their versions remain unknown.
		l.commits[c.Revision] = writer
		l.revisions[writer] = c.Revision
		for _, w := range writer.Feed.Writes {
			w.Revision = c.Revision
			if !w.Deleted {
				l.changes[idOf(w)] = knownChange{Change: w, observer: o}
			}
		}
		fallthrough
	case !isKnown || (!c.Deleted && had.Version == 0):
		l.changes[idOf(c)] = knownChange{Change: c, observer: o}
	}
}

// checkPredecessors checks the previous value of each event. A reported previous value is itself a
// known change, so it must directly precede the event among the known changes of the key. A watch
// may omit it after a compaction, which faults cause without a record. An omission therefore counts
// only if a later read shows that the revision was still available.
func (l *changeLog) checkPredecessors(responses []*checker.Op) {
	// before maps each change to the previous known change of its key, or to the zero value.
	before := map[changeID]knownChange{}
	latest := map[string]knownChange{}
	for _, c := range l.sorted {
		before[idOf(c.Change)] = latest[c.Key]
		latest[c.Key] = c
	}

	for _, o := range responses {
		for _, e := range o.Feed.Events {
			p, isKnown := before[idOf(e)]
			wrongVersion := e.Prev != nil && !e.Deleted && o.Feed.Watch.Versions == checker.AllVersions &&
				(e.Version != e.Prev.Version+1 || e.Created != e.Prev.Created)
			switch {
			case !isKnown:
			case e.Prev != nil && idOf(*e.Prev) != idOf(p.Change), wrongVersion:
				l.report("wrong previous value", faithful, o, p.observer,
					"%s (version %d) claims to replace %s (version %d); the preceding change is %s",
					e, e.Version, *e.Prev, e.Prev.Version, p.Change)
			case e.Prev == nil && o.Feed.Watch.Prev && (e.Deleted || e.Version > 1):
				showsAvailable := func(r *checker.Op) bool {
					return r.Invoke >= o.Return && parseValidatedInt(r.Value) == e.Revision-1
				}
				if i := slices.IndexFunc(l.pastReads, showsAvailable); i >= 0 {
					l.report("missing previous value", faithful, o, nil,
						"%s lacks the requested previous value, although %s succeeded later", e, l.pastReads[i])
				}
			}
		}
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

	// event and progress are the highest revisions that events and progress notifications have
	// reached so far.
	var event, progress position
	for _, o := range ops {
		n := o.Feed
		if w.From == 0 && (n.Started || (o == ops[0] && n.IsProgress())) {
			from = min(from, n.Revision+1)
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
			}
			delivered[idOf(e)] = o
			if e.Revision > event.revision {
				event = position{revision: e.Revision, op: o}
			}
		}
	}
	l.checkGaps(ops, delivered, from, max(event.revision, progress.revision))
}

// checkGaps reports the first run of changes between the revisions from and to that a watch never
// delivered. The anomaly is a missing delete if the run has only deletes.
//
// Both bounds are inclusive. ops holds the responses of the watch, and delivered maps each change
// to a response that had it.
func (l *changeLog) checkGaps(ops []*checker.Op, delivered map[changeID]*checker.Op, from, to int64) {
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
		return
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
}
