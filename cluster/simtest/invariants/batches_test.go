package invariants

import (
	"testing"

	"ordeal/internal/kv/event"
	"ordeal/internal/kv/proto/ordealpb"
)

func TestBatches(t *testing.T) {
	t.Parallel()
	type batch = event.BatchCommitted
	endingAt := func(end string) []*ordealpb.RegionLocalState {
		r := regionOf(7, peers...)
		r.EndKey = []byte(end)
		return []*ordealpb.RegionLocalState{{Region: r}}
	}
	at := func(index uint64) []event.AppliedIndex { return []event.AppliedIndex{{Region: 7, Index: index}} }
	from := func(start string) []event.KeyRange { return []event.KeyRange{{Start: []byte(start)}} }
	tombstone := []*ordealpb.RegionLocalState{{State: ordealpb.PeerState_TOMBSTONE, Region: regionOf(7)}}
	commit := func(b batch) func(*Observer) {
		return func(v *Observer) {
			event.Publish(&v.Configured, event.Configured{})
			event.Publish(&v.BatchCommitted, batch{States: endingAt("m"), Applied: at(10)})
			event.Publish(&v.BatchCommitted, b)
		}
	}
	runScenarios(t, []scenario{
		{name: "complete entry", do: commit(batch{States: endingAt("c"), Applied: at(11), Data: from("a")})},
		{name: "descriptor alone", check: checkAtomic, do: commit(batch{States: endingAt("c"), Applied: at(10)})},
		{name: "data alone", check: checkAtomic, do: commit(batch{Data: from("a")})},
		{name: "data of no replica", do: commit(batch{Data: from("m")})},
		{name: "data during a recovery", do: commit(batch{Suspended: true, Data: from("a")})},
		{name: "complete destruction", do: commit(batch{States: tombstone, Data: from("")})},
		{name: "tombstone alone", check: checkAtomic, do: commit(batch{States: tombstone})},
	})
}
