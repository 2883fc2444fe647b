package report

import (
	"compress/gzip"
	"encoding/base64"
	"encoding/json"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/checker"
	"ordeal/world"
)

// packAndDecode packs the timeline and decodes it as the page's script does.
func packAndDecode(t *testing.T, d Data, operations int) timelineData {
	t.Helper()
	text, err := newTimeline(&d, pageLimits{operations: operations, logs: logLinesMax}).pack()
	require.NoError(t, err)
	zip, err := gzip.NewReader(base64.NewDecoder(base64.RawURLEncoding, strings.NewReader(text)))
	require.NoError(t, err)
	var p timelineData
	require.NoError(t, json.NewDecoder(zip).Decode(&p))
	return p
}

func TestPackKeepsEveryOperation(t *testing.T) {
	t.Parallel()
	d := sampleRun(checker.FAIL)
	p := packAndDecode(t, d, opsDrawnMax)
	lines := strings.Split(p.Ops.Text, "\n")
	require.Len(t, p.Ops.At, len(d.History.Ops))
	at := int64(0)
	for i := range d.History.Ops {
		o := &d.History.Ops[i]
		at += p.Ops.At[i]
		require.Equal(t, micros(o.Invoke), at)
		require.Equal(t, micros(o.Return)-at, p.Ops.Took[i])
		require.Equal(t, o.Client, p.Ops.Clients[p.Ops.Client[i]])
		require.Equal(t, o.Key, p.Ops.Keys[p.Ops.Key[i]])
		require.Equal(t, o.Outcome, p.Ops.Outcomes[p.Ops.Outcome[i]])
		node := ""
		if o.Store != 0 {
			node = " on " + new(Data).nodeName(world.NodeID(o.Store))
		}
		require.Equal(t, o.Call()+node+" → "+o.Response(), lines[i])
	}
	require.Len(t, p.Marks, 1)
	for k, at := range p.Marks[0].Ops {
		require.Equal(t, d.Violations[0].Ops[k].ID, at+1)
	}
}

// TestPackSamplesSuccessfulOps checks that sampling keeps counterexamples and unsuccessful operations,
// and that the page reports the sampling.
func TestPackSamplesSuccessfulOps(t *testing.T) {
	t.Parallel()
	d := sampleRun(checker.FAIL)
	p := packAndDecode(t, d, 300)
	require.Greater(t, p.Ops.Weight, 10)
	counts := d.History.Count()
	require.Less(t, len(p.Ops.At), counts.Failed+counts.Unknown+counts.Ok/p.Ops.Weight+300/unsampledDivisor+10)
	require.Equal(t, 300/unsampledDivisor/2*2, p.Ops.Whole[1]-p.Ops.Whole[0],
		"all operations near the violation must be kept")
	notOk := 0
	for _, o := range p.Ops.Outcome {
		if o != 0 {
			notOk++
		}
	}
	require.Equal(t, counts.Failed+counts.Unknown, notOk)
	require.Len(t, p.Marks[0].Ops, len(d.Violations[0].Ops))
	v, err := newView(&d, pageLimits{operations: 300})
	require.NoError(t, err)
	require.Contains(t, v.Drawn, "operations are shown: all unsuccessful ones")
}

// TestLeaderMap checks the leader map of a split and a merge. Region 1 splits at m; region 2 starts
// without a leader, changes its leader, and merges back into region 1.
func TestLeaderMap(t *testing.T) {
	t.Parallel()
	d := Data{
		Virtual: 10e9,
		RegionHistory: RegionHistory{
			Ranges: []Range{
				{Region: 1, To: 2 * second}, {Region: 1, End: []byte("m"), From: 2 * second, To: 8 * second},
				{Region: 2, Start: []byte("m"), From: 2 * second, To: 8 * second}, {Region: 1, From: 8 * second, To: Open},
			},
			Leaders: []Leader{
				{Region: 1, Store: 3, From: second, Term: 6},
				{Region: 2, Store: 1, From: 3 * second, Term: 6}, {Region: 2, Store: 2, From: 5 * second, Term: 7},
			},
		},
	}
	p := packAndDecode(t, d, 1)
	r := p.LeaderMap
	require.Equal(t, []string{`"m"`}, r.Borders)
	type piece struct {
		region, low, high, from, to, store int
	}
	var got []piece
	for i := range r.Region {
		got = append(got, piece{
			region: r.Region[i] + 1,
			low:    r.Low[i],
			high:   r.High[i],
			from:   int(r.From[i] / 1e6),
			to:     int(r.To[i] / 1e6),
			store:  r.Store[i],
		})
	}
	require.Equal(t, []piece{
		{region: 1, low: 0, high: 2, from: 0, to: 1, store: 0}, {region: 1, low: 0, high: 2, from: 1, to: 2, store: 3},
		{region: 1, low: 0, high: 1, from: 2, to: 8, store: 3},
		{
			region: 2,
			low:    1,
			high:   2,
			from:   2,
			to:     3,
			store:  0,
		},
		{
			region: 2,
			low:    1,
			high:   2,
			from:   3,
			to:     5,
			store:  1,
		},
		{
			region: 2,
			low:    1,
			high:   2,
			from:   5,
			to:     8,
			store:  2,
		},
		{
			region: 1,
			low:    0,
			high:   2,
			from:   8,
			to:     10,
			store:  3,
		},
	}, got)
	require.Equal(t, []bool{true, false, true, true, false, false, true}, r.First)
}

// TestLeaderMapManyRegions checks that the leader map includes every region of a large cluster.
func TestLeaderMapManyRegions(t *testing.T) {
	t.Parallel()
	d := sampleRun(checker.OK)
	d.Ranges = nil
	d.Regions = nil
	d.Leaders = nil
	for id := range uint64(10_000) {
		d.Ranges = append(d.Ranges, Range{
			Region: id + 1,
			Start:  []byte{byte(id >> 8), byte(id)},
			End:    []byte{byte((id + 1) >> 8), byte(id + 1)},
			To:     Open,
		})
		d.Leaders = append(d.Leaders, Leader{Region: id + 1, Store: 1, From: second})
	}
	p := packAndDecode(t, d, opsDrawnMax)
	require.Len(t, p.LeaderMap.Region, 20_000)
	require.Zero(t, p.LeaderMap.Lost)
	require.Less(t, len(render(t, d)), 2<<20)
}

// TestViolationContext checks that the report lists the faults around a counterexample, and
// identifies a later response from an older state.
func TestViolationContext(t *testing.T) {
	t.Parallel()
	put := checker.Op{
		Client:     1,
		Kind:       checker.Put,
		Key:        "x",
		Invoke:     1,
		Return:     2,
		Outcome:    checker.Ok,
		Region:     5,
		Term:       7,
		ApplyIndex: 9,
	}
	get := checker.Op{
		Client:     2,
		Kind:       checker.Get,
		Key:        "x",
		Invoke:     3,
		Return:     4,
		Outcome:    checker.Ok,
		Region:     5,
		Term:       7,
		ApplyIndex: 8,
	}
	describe := func() string {
		v := checker.Violation{Key: "x", Ops: []checker.Op{put, get}}
		checker.Explain(&v, &checker.History{Ops: []checker.Op{put, get}}, checker.Options{})
		d := &Data{
			Faults: []world.FaultRecord{
				{Fault: "kill(s1)", AtS: 2e-9, HealS: 3e-9, Evidence: "down"},
				{Fault: "nightfall", AtS: 9, HealS: 9},
			},
		}
		return strings.Join(append(violationContext(d, &v), v.Headline), "\n")
	}
	put.ID = 1
	get.ID = 2
	require.Contains(t, describe(),
		"Stale read: a get at region 5 found x absent, although region 5 had already acknowledged put x")
	require.Contains(t, describe(), "Fault kill(s1), 2 ns to 3 ns: down.")
	require.NotContains(t, describe(), "nightfall")
	get.Term = 6
	require.Contains(t, describe(), "Stale read: a get at region 5")
	get.Term = 7
	get.ApplyIndex = 9
	require.NotContains(t, describe(), "Stale read")
}

func TestTimelineOpensOnTheWorkload(t *testing.T) {
	t.Parallel()
	workload := &checker.History{Ops: []checker.Op{
		{ID: 1, Kind: checker.Get, Invoke: 10 * second, Return: 11 * second},
		{ID: 2, Kind: checker.Get, Invoke: 12 * second, Return: checker.Never},
		{ID: 3, Kind: checker.Get, Invoke: 19 * second, Return: 20 * second},
	}}
	for name, c := range map[string]struct {
		history    *checker.History
		violations []checker.Violation
		want       [2]int64
	}{
		"no failure":           {history: workload, want: [2]int64{9.9e6, 20.1e6}},
		"failure within":       {history: workload, violations: []checker.Violation{{At: 15 * second}}, want: [2]int64{9.9e6, 20.1e6}},
		"failure without time": {history: workload, violations: []checker.Violation{{}}, want: [2]int64{9.9e6, 20.1e6}},
		"earlier failure":      {history: workload, violations: []checker.Violation{{At: 5 * second}}, want: [2]int64{4.85e6, 20.15e6}},
		"failure at the end":   {history: workload, violations: []checker.Violation{{At: 100 * second}}, want: [2]int64{9.1e6, 100e6}},
		"no operations":        {violations: []checker.Violation{{At: 5 * second}}, want: [2]int64{0, 100e6}},
	} {
		p := packAndDecode(t, Data{Virtual: 100e9, History: c.history, Violations: c.violations}, opsDrawnMax)
		require.Equal(t, c.want, p.Opening, name)
		require.EqualValues(t, 100e6, p.End, name)
	}
}
