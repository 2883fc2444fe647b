package harness

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/checker"
	"ordeal/nemesis/target"
	"ordeal/workloads"
	"ordeal/world"
)

// readerOf returns a reader whose client has read each key at 1 s. At 2 s, it has failed to read those
// that progress does not list as read, although it has then written them.
func readerOf(node target.Node, progress workloads.FinalProgress) *finalReader {
	const second = world.Time(time.Second)
	recorder := checker.NewRecorder(0)
	for key, read := range progress {
		get := checker.Op{Kind: checker.Get, Key: key}
		recorder.End(recorder.Begin(get, second), checker.Ok, second)
		if !read {
			recorder.End(recorder.Begin(get, 2*second), checker.Failed, 3*second)
			recorder.End(recorder.Begin(checker.Op{Kind: checker.Put, Key: key}, 3*second), checker.Ok, 4*second)
		}
	}
	return &finalReader{
		node:     node,
		began:    5 * second,
		progress: progress,
		history:  []*checker.Recorder{recorder},
		clients:  []int{0},
	}
}

func TestOutages(t *testing.T) {
	t.Parallel()
	const times = " since 2.000 s (last served at 1.000 s)"
	regions := []keyRegion{
		{id: 1, keys: world.KeyRange{End: "b"}},
		{id: 7, keys: world.KeyRange{Start: "b", End: "d"}},
		{id: 9, keys: world.KeyRange{Start: "d"}},
	}
	n1 := target.Node{ID: 1, Name: "n1"}
	n2 := target.Node{ID: 2, Name: "n2"}
	for name, c := range map[string]struct {
		readers []*finalReader
		regions []keyRegion
		message string
		objects world.Objects
	}{
		"a region, and a key of a region that serves": {
			readers: []*finalReader{
				readerOf(target.Node{}, workloads.FinalProgress{"a": true, "b": false, "c": false, "d": true, "e": false}),
			},
			regions: regions,
			message: `["b", "d") (region 7)` + times + `; key "e" (in region 9)` + times,
			objects: world.Objects{Keys: []string{"e"}, Ranges: []world.KeyRange{regions[1].keys}, Regions: []uint64{7, 9}},
		},
		"one node": {
			readers: []*finalReader{
				readerOf(n1, workloads.FinalProgress{"a": true, "b": true}),
				readerOf(n2, workloads.FinalProgress{"a": false, "b": false}),
			},
			message: "all keys on n2" + times,
			objects: world.Objects{Nodes: []world.NodeID{2}},
		},
		"one key on all nodes": {
			readers: []*finalReader{
				readerOf(n1, workloads.FinalProgress{"a": true, "b": false}),
				readerOf(n2, workloads.FinalProgress{"a": true, "b": false}),
			},
			message: `key "b" on n1, n2` + times,
			objects: world.Objects{Keys: []string{"b"}, Nodes: []world.NodeID{1, 2}},
		},
	} {
		outages := findOutages(c.readers, c.regions)
		require.Equal(t, "unreadable: "+c.message, describeOutages(outages).String(), name)
		require.Equal(t, c.objects, describeOutages(outages).Objects(), name)
		var v checker.Violation
		dateOutages(&v, outages)
		require.Equal(t, 2.0, v.Since.Seconds(), name)
	}
}
