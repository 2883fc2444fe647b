package objects

import (
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/checker"
	"ordeal/world"
)

// TestWatches appends the notifications of one watch to a fixed history of commits, and checks
// which anomaly is reported, if any.
func TestWatches(t *testing.T) {
	t.Parallel()
	type changes = []checker.Change
	put := func(key, value string, revision, created, version int64, prev *checker.Change) checker.Change {
		return checker.Change{
			Span:     checker.Span{Key: key},
			Value:    value,
			Revision: revision,
			Created:  created,
			Version:  version,
			Prev:     prev,
		}
	}
	remove := func(key string, revision int64) checker.Change {
		return checker.Change{Span: checker.Span{Key: key}, Deleted: true, Revision: revision}
	}
	commit := func(outcome checker.Outcome, all ...checker.Change) checker.Op {
		o := checker.Op{Kind: checker.Commit, Outcome: outcome, Feed: &checker.Feed{}}
		for _, c := range all {
			o.Feed.Writes = append(o.Feed.Writes, checker.Change{Span: c.Span, Value: c.Value, Deleted: c.Deleted})
		}
		if outcome == checker.Ok {
			o.Feed.Events = all
		}
		return o
	}
	notify := func(n checker.Notification) checker.Op {
		return checker.Op{Kind: checker.Notify, Outcome: checker.Ok, Feed: &checker.Feed{Notification: n}}
	}
	events := func(all ...checker.Change) checker.Op { return notify(checker.Notification{Events: all}) }
	progress := func(revision int64) checker.Op { return notify(checker.Notification{Revision: revision}) }
	started := func(revision int64) checker.Op {
		return notify(checker.Notification{Started: true, Revision: revision})
	}
	compacted := func(revision int64) checker.Op {
		return notify(checker.Notification{Canceled: true, Compacted: revision})
	}

	// Each change is named after its key and revision.
	// The commits at revisions 6 and 7 have unknown outcomes.
	a2 := put("a", "1", 2, 2, 1, nil)
	b3 := put("b", "2", 3, 3, 1, nil)
	c3 := put("c", "2", 3, 3, 1, nil)
	a4 := remove("a", 4)
	b5 := put("b", "3", 5, 3, 2, &b3)
	a6 := put("a", "4", 6, 6, 1, nil)
	d6 := put("d", "4", 6, 6, 1, nil)
	c7 := remove("c", 7)
	e8 := put("e", "5", 8, 8, 1, nil)
	failed := put("a", "6", 9, 9, 1, nil)
	store := []checker.Op{
		commit(checker.Ok, a2), commit(checker.Ok, b3, c3), commit(checker.Ok, a4),
		commit(checker.Ok, b5),
		commit(checker.Unknown, a6, d6), commit(checker.Unknown, c7), commit(checker.Ok, e8),
		commit(checker.Failed, failed),
	}
	b5NoPrev := put("b", "3", 5, 3, 2, nil)
	readAt4 := checker.Op{Kind: checker.GetAt, Outcome: checker.Ok, Value: "4", Revision: 8}

	type ops = []checker.Op
	from := func(revision int64) checker.Watch { return checker.Watch{From: revision} }
	for i, c := range []struct {
		// anomaly is the expected violation, or empty if the history is valid.
		anomaly string
		// watch covers all keys of the history unless it has a span.
		watch checker.Watch
		ops   ops
	}{
		{
			anomaly: "",
			watch:   from(1),
			ops: ops{
				started(8), events(a2, c3, b3), progress(3), events(changes{a4, b5, a6, d6, c7, e8}...),
				progress(8),
			},
		},
		{
			anomaly: "",
			watch:   from(5),
			ops:     ops{events(b5), events(e8)},
		}, // the indeterminate commits need not have happened
		{anomaly: "", watch: from(0), ops: ops{started(4), events(b5)}},
		{anomaly: "", watch: from(0), ops: ops{started(5), events(a4), events(b5)}},
		{anomaly: "", watch: from(2), ops: ops{events(a2), compacted(4)}},
		{anomaly: "", watch: checker.Watch{From: 1, NoPuts: true}, ops: ops{events(a4), progress(8)}},
		{
			anomaly: "",
			watch:   checker.Watch{From: 1, Span: checker.Span{Key: "b"}},
			ops:     ops{events(b3), progress(4), compacted(5)},
		},
		{anomaly: "", watch: checker.Watch{From: 5, Prev: true}, ops: ops{readAt4, events(b5NoPrev)}},
		{
			anomaly: "missing previous value",
			watch:   checker.Watch{From: 5, Prev: true},
			ops:     ops{events(b5NoPrev), readAt4},
		},
		{
			anomaly: "wrong previous value",
			watch:   from(4),
			ops:     ops{events(checker.Change{Span: a4.Span, Deleted: true, Revision: 4, Prev: &b3})},
		},
		{
			anomaly: "two commits at one revision",
			watch:   from(1),
			ops:     ops{commit(checker.Ok, put("z", "7", 8, 8, 1, nil))},
		},
		{anomaly: "event without a write", watch: from(9), ops: ops{events(failed)}},
		{anomaly: "event without a write", watch: from(9), ops: ops{events(put("a", "other", 9, 9, 1, nil))}},
		{anomaly: "event without a write", watch: from(9), ops: ops{events(remove("b", 9))}},
		{anomaly: "event at the wrong revision", watch: from(9), ops: ops{events(put("a", "1", 9, 9, 1, nil))}},
		{anomaly: "event with the wrong version", watch: from(2), ops: ops{events(put("a", "1", 2, 2, 2, nil))}},
		{
			anomaly: "event that does not match the watch",
			watch:   checker.Watch{From: 4, NoDeletes: true},
			ops:     ops{events(a4)},
		},
		{anomaly: "event before the start revision", watch: from(5), ops: ops{events(a4, b5)}},
		{anomaly: "duplicate event", watch: from(4), ops: ops{events(a4, b5), events(a4)}},
		{anomaly: "event out of order", watch: from(4), ops: ops{events(b5, a4)}},
		{anomaly: "revision split across responses", watch: from(3), ops: ops{events(b3), events(c3)}},
		{anomaly: "missing put at the start of a watch", watch: from(2), ops: ops{events(b3, c3)}},
		{anomaly: "missing delete at the start of a watch", watch: from(4), ops: ops{events(b5)}},
		{anomaly: "missing delete at the start of a watch", watch: from(0), ops: ops{started(3), events(b5)}},
		{anomaly: "missing put in the middle of a watch", watch: from(5), ops: ops{events(b5), events(a6)}},
		{anomaly: "missing delete in the middle of a watch", watch: from(3), ops: ops{events(b3, c3), events(b5)}},
		{anomaly: "missing put before a progress notification", watch: from(4), ops: ops{events(a4), progress(5)}},
		{anomaly: "progress notification ahead of events", watch: from(4), ops: ops{progress(4), events(a4)}},
		{anomaly: "progress notification goes back", watch: from(4), ops: ops{events(a4, b5), progress(4)}},
		{anomaly: "progress notification before the start revision", watch: from(20), ops: ops{progress(8)}},
		{anomaly: "needless cancellation of a watch", watch: from(4), ops: ops{compacted(4)}},
	} {
		if c.watch.Key == "" {
			c.watch.Span = checker.Span{Key: "a", End: checker.Unbounded}
		}
		h := &checker.History{Ops: append(append(ops{}, store...), c.ops...)}
		for i := range h.Ops {
			o := &h.Ops[i]
			o.ID = i + 1
			o.Invoke = world.Time(10 * i)
			o.Return = world.Time(10*i + 5)
			if o.Kind == checker.Notify {
				o.Feed.Watch = c.watch
			}
		}
		r, err := For(h).Check(h, "", checker.Options{})
		require.NoError(t, err)
		if c.anomaly == "" {
			require.Equal(t, checker.OK, r.Verdict, "case %d: %v", i, r.Reasons)
			continue
		}
		require.Len(t, r.Violations, 1, "case %d: %s", i, c.anomaly)
		require.Equal(t, c.anomaly, r.Violations[0].Check, "case %d: %v", i, r.Reasons)
		requireTrueCounterexamples(t, h, r, checkAs(For(h), ""))
	}
}
