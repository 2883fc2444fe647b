package availability

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/checker"
	"ordeal/world"
)

// longestOf returns the longest outage of a record.
func longestOf(r Record) Outage {
	r.MeasuresOutages = true
	return Check(r, testPromise).Longest
}

// waiting returns a record in which the selected requests wait from their invocation in [20, 23) until 23 s,
// and then succeed.
func waiting(selects func(*checker.Op) bool, impairments ...world.Impairment) Record {
	return editOps(recordOf(func(call) bool { return false }, impairments...), func(o *checker.Op) {
		if seconds(20) <= o.Invoke && o.Invoke < seconds(23) && selects(o) {
			o.Return = seconds(23.005)
		}
	})
}

func TestLengthsOfOutages(t *testing.T) {
	t.Parallel()
	all := func(*checker.Op) bool { return true }
	failing := func(selects func(call) bool) Record {
		return recordOf(func(c call) bool { return c.during(40, 45) && selects(c) })
	}
	// sparse has only three requests for its key, which fail promptly.
	sparse := editOps(recordOf(func(c call) bool { return c.at == 40 || c.at == 43 || c.at == 46 }), func(o *checker.Op) {
		if o.Outcome == checker.Failed {
			o.Kind, o.Key = checker.Put, "rare"
		}
	})
	lost := waiting(func(o *checker.Op) bool { return o.Invoke == seconds(20) })
	lostOnOwnKey := editOps(waiting(func(o *checker.Op) bool { return o.Invoke == seconds(20) }), func(o *checker.Op) {
		if o.Invoke == seconds(20) {
			o.Key = "own"
		}
	})
	ownKeys := editOps(waiting(all), func(o *checker.Op) { o.Key = o.Invoke.String() })
	oneNode := editOps(failing(func(call) bool { return true }), func(o *checker.Op) {
		if o.Outcome == checker.Failed {
			o.Client = 3
		}
	})
	for name, c := range map[string]struct {
		record  Record
		seconds float64
	}{
		"all requests fail":                     {failing(func(call) bool { return true }), 5},
		"they fail while a minority is down":    {recordOf(outageDuring(80, 85), down(1, 80, 100)), 5},
		"those for one key fail":                {failing(func(c call) bool { return c.key == "k1" }), 5},
		"all writes fail":                       {failing(func(c call) bool { return c.kind != checker.Get }), 5},
		"all requests wait":                     {waiting(all), 3},
		"those for one key wait":                {waiting(func(o *checker.Op) bool { return o.Key == "k1" }), 3},
		"each waits for its own key":            {ownKeys, 3},
		"the majority is lost after one second": {waiting(all, down(1, 21, 30), down(2, 21, 30)), 1},
		"one request waits":                     {lost, 0},
		"one request waits for an unused key":   {lostOnOwnKey, 0},
		"the requests of one client wait":       {waiting(func(o *checker.Op) bool { return o.Client == 1 }), 0},
		"rare failures":                         {sparse, 0},
		"only one of the nodes was tried":       {oneNode, 0},
		"no majority is running":                {waiting(all, down(1, 19, 30), down(2, 19, 30)), 0},
	} {
		require.InDelta(t, c.seconds, longestOf(c.record).Length().Seconds(), 0.3, name)
	}
}

func TestALoneClientHasOutages(t *testing.T) {
	t.Parallel()
	h := &checker.History{Ops: []checker.Op{
		{Kind: checker.Put, Key: "k", Outcome: checker.Ok, Invoke: seconds(1), Return: seconds(2.5)},
	}}
	got := longestOf(Record{Histories: []History{{Ops: h}}, End: seconds(3)})
	require.Equal(t, 1500*time.Millisecond, got.Length())
}

func TestViolationAndFigureShowTheSameOutage(t *testing.T) {
	t.Parallel()
	r := recordOf(func(c call) bool { return c.during(10, 50) && c.kind == checker.Delete })
	r.MeasuresOutages = true
	result := Check(r, testPromise)
	require.Equal(t, result.Violations[0].Since, result.Longest.From)
	require.Contains(t, result.Violations[0].Message, result.Longest.Length().Round(time.Millisecond).String())
}
