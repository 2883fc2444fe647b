package sim

import (
	"io"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/world"
)

func TestTraceEventText(t *testing.T) {
	t.Parallel()
	e := TraceEvent{N: 7, Time: 1500, Kind: KindMessage, Node: 3, Actor: 1, From: world.Addr{Node: 2}, Ref: 9, Len: 4, Hash: 0xab}
	require.Equal(t, "7 1500 message 3/1 from=2/0 ref=9 len=4 hash=ab", e.String())
	for k := KindMessage; k <= KindNet; k++ {
		require.NotEmpty(t, k.String())
		require.NotContains(t, k.String(), "kind")
	}
	require.Equal(t, "kind99", Kind(99).String())
}

// TestTraceHashCoversAllFields checks that every field of an event affects the hash.
func TestTraceHashCoversAllFields(t *testing.T) {
	t.Parallel()
	base := TraceEvent{Time: 1, Kind: KindMessage, Node: 1, Ref: 1, Len: 1, Hash: 1}
	events := []TraceEvent{base}
	for _, change := range []func(e *TraceEvent){
		func(e *TraceEvent) { e.Time++ }, func(e *TraceEvent) { e.Kind++ }, func(e *TraceEvent) { e.Node++ },
		func(e *TraceEvent) { e.Actor++ }, func(e *TraceEvent) { e.From.Node++ }, func(e *TraceEvent) { e.From.Actor++ },
		func(e *TraceEvent) { e.Ref++ }, func(e *TraceEvent) { e.Len++ }, func(e *TraceEvent) { e.Hash++ },
	} {
		e := base
		change(&e)
		events = append(events, e)
	}
	seen := map[uint64]bool{}
	for _, e := range events {
		tr := newTracer(nil)
		tr.add(e)
		require.False(t, seen[tr.digest.Sum64()], "%v", e)
		seen[tr.digest.Sum64()] = true
	}
}

// TestRecorder checks that a Recorder writes one line per event and reports write errors.
func TestRecorder(t *testing.T) {
	t.Parallel()
	record := func(extra bool) string {
		var b strings.Builder
		rec := NewRecorder(&b)
		w := newWorld(t, Config{OnEvent: rec.Record})
		addNode(t, w, 1, nil, ignoreEvents)
		w.After(time.Second, func() {})
		if extra {
			w.After(2*time.Second, func() {})
		}
		w.Run(at(time.Minute))
		require.NoError(t, rec.Flush())
		return b.String()
	}
	require.Equal(t, record(false)+"4 2000000000 callback 0/0 from=0/0 ref=0 len=0 hash=0\n", record(true))

	_, w := io.Pipe()
	require.NoError(t, w.Close())
	rec := NewRecorder(w)
	for range 1000 {
		rec.Record(TraceEvent{})
	}
	require.ErrorContains(t, rec.Flush(), "write trace")
}
