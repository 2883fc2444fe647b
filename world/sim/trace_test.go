package sim

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/world"
)

func TestTraceEventText(t *testing.T) {
	t.Parallel()
	e := TraceEvent{
		N:     7,
		Time:  1500,
		Kind:  KindMessage,
		Node:  3,
		Actor: 1,
		From:  world.Addr{Node: 2},
		Ref:   9,
		Len:   4,
		Hash:  0xab,
	}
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
		func(e *TraceEvent) { e.Time++ },
		func(e *TraceEvent) { e.Kind++ },
		func(e *TraceEvent) { e.Node++ },
		func(e *TraceEvent) { e.Actor++ },
		func(e *TraceEvent) { e.From.Node++ },
		func(e *TraceEvent) { e.From.Actor++ },
		func(e *TraceEvent) { e.Ref++ },
		func(e *TraceEvent) { e.Len++ },
		func(e *TraceEvent) { e.Hash++ },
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

// TestOnEvent checks that OnEvent receives each event, and that an event prints on one line.
func TestOnEvent(t *testing.T) {
	t.Parallel()
	record := func(extra bool) string {
		var b strings.Builder
		w := newWorld(t, Config{OnEvent: func(e TraceEvent) { fmt.Fprintln(&b, e) }})
		addNode(t, w, 1, nil, ignoreEvents)
		w.After(time.Second, func() {})
		if extra {
			w.After(2*time.Second, func() {})
		}
		w.Run(at(time.Minute))
		return b.String()
	}
	require.Equal(t, record(false)+"4 2000000000 callback 0/0 from=0/0 ref=0 len=0 hash=0\n", record(true))
}
