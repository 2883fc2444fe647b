package objects

import (
	"cmp"
	"slices"

	"ordeal/checker"
	"ordeal/internal/xslices"
)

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
	// watchStart, if not nil, is the response that shows where the watch under check has started. It
	// is part of the evidence for a gap.
	watchStart *checker.Op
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
	if c.Deleted {
		unwritten = !had.Deleted && !slices.ContainsFunc(l.indeterminate, mayHaveDeleted)
	}
	// The revision may be known to have another commit, or the commit to have another revision.
	otherCreator := creator != nil && creator != writer
	otherRevision := l.revisions[writer] != 0 && l.revisions[writer] != c.Revision

	switch {
	case unwritten:
		l.report("event without a write", faithful, o, cmp.Or(writer, creator), "no commit can have caused %s", c)
	case !c.Deleted && (otherCreator || otherRevision):
		l.report("event at the wrong revision", faithful, o, creator,
			"%s was written by %s, which did not create that revision", c, writer)
	case isKnown && had.Deleted != c.Deleted:
		l.report(wrongVersionName, faithful, o, had.observer, "%s contradicts %s", c, had.Change)
	case had.Version != 0 && (had.Version != c.Version || had.Created != c.Created):
		l.report(wrongVersionName, faithful, o, had.observer,
			"%s has version %d and create revision %d, but had %d and %d in another response",
			c, c.Version, c.Created, had.Version, had.Created)
	case isKnown && !c.Deleted && had.Value != c.Value:
		l.report("event at the wrong revision", faithful, o, had.observer, "%s contradicts %s", c, had.Change)
	case !isKnown && !c.Deleted && !ambiguous:
		l.inferCommit(o, writer, c.Revision)
		l.changes[idOf(c)] = knownChange{Change: c, observer: o}
	case !isKnown || (!c.Deleted && had.Version == 0):
		l.changes[idOf(c)] = knownChange{Change: c, observer: o}
	}
}

// inferCommit records that writer, whose outcome was unknown, created a revision, because o has
// reported one of its puts. Its other puts took effect too, but their versions remain unknown.
func (l *changeLog) inferCommit(o, writer *checker.Op, revision int64) {
	l.commits[revision] = writer
	l.revisions[writer] = revision
	for _, w := range writer.Feed.Writes {
		w.Revision = revision
		if !w.Deleted {
			l.changes[idOf(w)] = knownChange{Change: w, observer: o}
		}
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
