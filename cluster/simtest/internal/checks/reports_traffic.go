package checks

import (
	"ordeal/internal/kv/event"
	"ordeal/world"
)

// manyOperations is the number of reads or writes that a run's heartbeats cannot all have omitted,
// even if a store only sampled its traffic.
const manyOperations = 200

// trafficTotals sums up the traffic that a run's heartbeats report, and the operations that they cover.
// A leader may lose its counts at any time, so only an operation between the reports of two adjacent
// intervals is known to be covered.
type trafficTotals struct {
	// covered counts the operations, and open those since each replica's latest interval.
	covered operations
	open    map[replicaID]*openInterval
	// The remaining fields are the sums of those of the heartbeats.
	keysRead, bytesRead, keysWritten, bytesWritten uint64
}

// replicaID identifies the replica of a region on a store.
type replicaID struct {
	store  world.NodeID
	region uint64
}

// operations counts the writes, and the reads that have returned data.
type operations struct{ reads, writes uint64 }

// openInterval holds a leader's operations since it first reported an interval that ends at start.
type openInterval struct {
	term, start uint64
	operations
}

// watch subscribes to the operations and the heartbeats of the stores.
func (t *trafficTotals) watch(bus *event.Bus) {
	t.open = map[replicaID]*openInterval{}
	event.On(&bus.Wrote, func(e event.Wrote) {
		if open := t.open[replicaID{e.Store, e.Region}]; open != nil {
			open.writes++
		}
	})
	event.On(&bus.ReadServed, func(e event.ReadServed) {
		hasData := len(e.Response.GetGet().GetValue()) > 0 || len(e.Response.GetScan().GetKvs()) > 0 ||
			len(e.Response.GetTxn().GetGet().GetValue()) > 0
		if open := t.open[replicaID{e.Store, e.Region}]; open != nil && hasData {
			open.reads++
		}
	})
	event.On(&bus.RegionHeartbeatBuilt, t.onHeartbeat)
}

// onHeartbeat adds the traffic of a heartbeat, unless it repeats the interval of the one before.
func (t *trafficTotals) onHeartbeat(e event.RegionHeartbeatBuilt) {
	hb := e.Heartbeat
	id, interval := replicaID{e.Store, hb.GetRegion().GetId()}, hb.GetInterval()
	open := t.open[id]
	continues := open != nil && open.term == hb.GetTerm()
	if continues && interval.GetEndTimestamp() == open.start {
		return
	}
	if continues && open.start > 0 && interval.GetStartTimestamp() == open.start {
		t.covered.reads += open.reads
		t.covered.writes += open.writes
	}
	t.open[id] = &openInterval{term: hb.GetTerm(), start: interval.GetEndTimestamp()}
	t.keysRead += hb.GetKeysRead()
	t.bytesRead += hb.GetBytesRead()
	t.keysWritten += hb.GetKeysWritten()
	t.bytesWritten += hb.GetBytesWritten()
}

// findUnreported returns a field that was always 0 although many operations concerned it, or "".
func (t *trafficTotals) findUnreported() (field string, operations uint64) {
	for _, f := range []struct {
		name              string
		reported, covered uint64
	}{
		{"keys_read", t.keysRead, t.covered.reads},
		{"bytes_read", t.bytesRead, t.covered.reads},
		{"keys_written", t.keysWritten, t.covered.writes},
		{"bytes_written", t.bytesWritten, t.covered.writes},
	} {
		if f.reported == 0 && f.covered >= manyOperations {
			return f.name, f.covered
		}
	}
	return "", 0
}
