package objects

import (
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/checker"
	"ordeal/checker/anomaly"
	"ordeal/internal/xslices"
	"ordeal/world"
)

// sequentialHistory parses operations such as "c1 send a=3", which follow each other. An argument is a
// value, a value with its offset, or a fencing token. A poll starts at the beginning.
func sequentialHistory(text string) *checker.History {
	h := &checker.History{}
	for i, line := range strings.Split(text, ", ") {
		words := strings.Fields(line)
		o := checker.Op{ID: i + 1, Kind: checker.OpKind(words[1]), Outcome: checker.Ok}
		o.Invoke, o.Return = world.Time(10*i+1), world.Time(10*i+5)
		o.Client, _ = strconv.Atoi(words[0][1:])
		for _, argument := range words[2:] {
			value, offset, _ := strings.Cut(argument, "=")
			switch o.Kind {
			case checker.Poll:
				o.Value, o.Pairs = checker.FromBeginning, append(o.Pairs, checker.KV{Key: offset, Value: value})
			case checker.Get:
				o.Items, o.Found = append(o.Items, value), true
			case checker.Send:
				o.Value, o.Read, o.Found = value, offset, true
			case checker.Dequeue, checker.Acquire:
				o.Read, o.Found = value, true
			default:
				o.Value = value
			}
		}
		h.Ops = append(h.Ops, o)
	}
	return h
}

// TestKnownAnomalyHidesOnlyItself lists all anomalies of a history, by treating each as known.
func TestKnownAnomalyHidesOnlyItself(t *testing.T) {
	t.Parallel()
	const sends = "c1 send a=1, c1 send b=2, c1 send c=3, c1 send d=4, "
	for _, c := range []struct{ model, history, want string }{
		{
			model:   "work-queue",
			history: "c1 enqueue a, c1 enqueue b, c1 enqueue c, c1 ack a, c1 dequeue a, c1 dequeue x, c1 drain",
			want:    "redelivery after ack, read from nowhere, lost message, lost message",
		},
		{
			model: "mutex",
			history: "c1 acquire 1, c2 acquire 2, c2 release, c1 release, c3 acquire 3, c3 release, " +
				"c1 acquire 4, c2 acquire 5, c1 release, c2 release",
			want: "lock held by two clients, lock held by two clients",
		},
		{
			model: "mutex",
			history: "c1 acquire 7, c2 acquire 8, c2 release, c1 release, c3 acquire 1, c3 release, " +
				"c3 acquire 2, c3 release, c3 acquire 2, c3 release",
			want: "lock held by two clients, non-increasing fencing token, non-increasing fencing token",
		},
		{
			model:   "stream",
			history: sends + "c2 poll a=1 b=2 d=4 a=5",
			want:    "duplicate record, skipped record",
		},
		{
			model:   "stream",
			history: sends + "c1 send e=3, c1 send f=4, c1 send g=5, c2 poll a=1 e=3 f=4 g=5",
			want:    "two records at one offset, skipped record",
		},
		{
			model:   "stream",
			history: "c1 send a=50, c1 send b=51, c1 send c=1, c1 send d=2, c1 send e=3, c2 poll c=1 e=3",
			want:    "stream started over, skipped record",
		},
		{model: "stream", history: sends + "c2 poll c=3 d=4", want: "skipped record"},
	} {
		h := sequentialHistory(c.history)
		before := slices.Clone(h.Ops)
		var found []string
		knowsAll := func(v *checker.Violation) bool {
			found = append(found, v.Anomaly)
			return true
		}
		r, err := ByName(c.model).Check(h, "", checker.Options{IsKnown: knowsAll, AllowUnobserved: true})
		require.NoError(t, err)
		require.Equal(t, c.want, strings.Join(found, ", "), c.history)
		require.Equal(t, checker.OK, r.Verdict, c.history)
		require.Equal(t, before, h.Ops)

		last := found[len(found)-1]
		knowsOthers := func(v *checker.Violation) bool { return v.Anomaly != last }
		r, err = ByName(c.model).Check(h, "", checker.Options{IsKnown: knowsOthers})
		require.NoError(t, err)
		require.Equal(t, []string{last}, xslices.Map(r.Violations, func(v violation) string { return v.Anomaly }))
	}
}

func TestKnownGapOfAWatchHidesNoLaterOne(t *testing.T) {
	t.Parallel()
	h := &checker.History{}
	add := func(kind checker.OpKind, feed *checker.Feed) {
		at := world.Time(10 * (len(h.Ops) + 1))
		h.Ops = append(h.Ops, checker.Op{ID: len(h.Ops) + 1, Kind: kind, Outcome: checker.Ok, Invoke: at, Return: at + 5, Feed: feed})
	}
	for revision := int64(2); revision <= 6; revision++ {
		write := checker.Change{Key: strconv.FormatInt(revision, 10), Value: "v"}
		event := write
		event.Revision, event.Created, event.Version = revision, revision, 1
		add(checker.Commit, &checker.Feed{Writes: []checker.Change{write}, Events: []checker.Change{event}})
		if revision%2 == 0 {
			add(checker.Notify, &checker.Feed{Watch: checker.Watch{From: 2, Key: "0", End: "9"}, Events: []checker.Change{event}})
		}
	}
	knowsFirst := func(v *checker.Violation) bool { return v.Wrong == 5 }
	r, err := ByName("watch").Check(h, "", checker.Options{IsKnown: knowsFirst})
	require.NoError(t, err)
	require.Len(t, r.Violations, 1)
	require.Equal(t, "missing put in the middle of a watch", r.Violations[0].Anomaly)
	require.Equal(t, 8, r.Violations[0].Wrong)
}

func TestKnownAnomalyThatCannotBeOmittedRemains(t *testing.T) {
	t.Parallel()
	knowsAll := func(*checker.Violation) bool { return true }
	r, err := ByName("queue").Check(sequentialHistory("c1 dequeue x"), "", checker.Options{IsKnown: knowsAll})
	require.NoError(t, err)
	require.Len(t, r.Violations, 1)
}

func TestKnownDuplicateHidesNoLoss(t *testing.T) {
	t.Parallel()
	knowsDuplicates := func(v *checker.Violation) bool { return v.Anomaly == anomaly.DuplicateWrite }
	for last, want := range map[string]checker.Verdict{"a a b c": checker.OK, "a a c": checker.FAIL} {
		h := sequentialHistory("c1 append a, c2 get a a, c1 append b, c1 append c, c2 get " + last)
		r, err := ByName("append").Check(h, "", checker.Options{IsKnown: knowsDuplicates})
		require.NoError(t, err)
		require.Equal(t, want, r.Verdict, last)
	}
}
