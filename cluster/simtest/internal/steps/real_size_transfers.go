package steps

import (
	"slices"
	"time"

	"ordeal/cluster/simtest/internal/state"
	"ordeal/internal/kv/event"
	"ordeal/internal/kv/proto/ordealpb"
	"ordeal/internal/phrase"
	"ordeal/internal/xslices"
	"ordeal/pd"
	"ordeal/pd/schedule"
	"ordeal/world"
)

// This file accounts for the snapshots of a real-size run. The network loses nothing then, so no
// byte has to be sent twice.

var checkMoveAbandoned = state.NewCheck("PD abandons a move that makes progress",
	"An operator does not expire while its snapshot, or one that it is queued behind, is arriving.")

const (
	// pairOverhead is the size of the two lengths that precede each pair in a chunk.
	pairOverhead = 4
	// progressHeartbeats is the number of region heartbeats within which PD must learn of progress.
	progressHeartbeats = 3
)

// transfers tracks the copying of regions to stores.
type transfers struct {
	state.Script
	// built holds the size of the latest snapshot that each store has built of each region.
	built map[state.PeerKey]uint64
	// disruptions counts the elections and splits of each region.
	disruptions map[uint64]int
	// outages counts the crashes and restarts of stores. Either may end a stream, or its operator.
	outages int
	// current holds the transfers to replicas that still exist or were never completed.
	current map[state.PeerKey]*transfer
	// all holds every transfer, in the order in which they began.
	all []*transfer
	// chunkBytes is the size of all chunks that each store has received.
	chunkBytes map[world.NodeID]uint64
	// lastData is the time at which each store last received a chunk with data.
	lastData map[world.NodeID]world.Time
}

// transfer is the copying of one region to one store, over all attempts.
type transfer struct {
	state.PeerKey
	// streams holds the IDs of the snapshots of which data has arrived.
	streams []uint64
	// origin describes the latest of them.
	origin transferOrigin
	// needed is the size of the copies that were necessary: one, and another whenever an election,
	// a split or an outage has made the last one useless.
	needed uint64
	// received is the size of the chunks that have arrived, whether or not they were accepted.
	received uint64
	// began is the time at which the first chunk arrived.
	began world.Time
	// lastChunk is the time at which the last chunk arrived, even if it only offered the snapshot.
	lastChunk world.Time
	// applied is set once the store has applied a snapshot.
	applied bool
}

// transferOrigin identifies the circumstances under which a stream began.
type transferOrigin struct {
	sender world.NodeID
	// disruptions is the number of the region's elections and splits, plus all outages.
	disruptions int
}

// watchTransfers starts to track and check all snapshots.
func watchTransfers(sc state.Script) *transfers {
	ts := &transfers{
		Script:      sc,
		built:       map[state.PeerKey]uint64{},
		disruptions: map[uint64]int{},
		current:     map[state.PeerKey]*transfer{},
		chunkBytes:  map[world.NodeID]uint64{},
		lastData:    map[world.NodeID]world.Time{},
	}
	stores := sc.Observer.Stores
	event.On(&stores.SnapshotBuilt, ts.onBuilt)
	event.On(&stores.Elected, func(e event.Elected) { ts.disruptions[e.Region]++ })
	event.On(&stores.Split, func(e event.Split) {
		for _, part := range e.Parts {
			ts.disruptions[part.GetId()]++
		}
	})
	event.On(&stores.PacketReceived, func(e event.PacketReceived) {
		for _, c := range e.Packet.GetSnapshotChunks() {
			ts.onChunk(e.Store, c)
		}
	})
	event.On(&stores.SnapshotApplied, func(e event.SnapshotApplied) {
		if t := ts.current[state.PeerKey{Store: e.Store, Region: e.Region.GetId()}]; t != nil {
			t.applied = true
		}
	})
	event.On(&stores.PeerDestroyed, func(e event.PeerDestroyed) {
		key := state.PeerKey{Store: e.Store, Region: e.Region}
		if t := ts.current[key]; t != nil && t.applied {
			delete(ts.current, key) // the region may return in a move of its own
		}
	})
	event.On(&sc.Observer.PDs.OperatorEnded, ts.onOperatorEnded)
	return ts
}

// onBuilt records the size of a new snapshot. A read error ends the stream as well, so it is
// ignored.
func (ts *transfers) onBuilt(e event.Data) {
	var size uint64
	_ = e.Pairs(func(key, value []byte) { size += uint64(len(key)+len(value)) + pairOverhead })
	ts.built[state.PeerKey{Store: e.Store, Region: e.Region}] = size
}

// onChunk counts a chunk that has arrived at a store.
func (ts *transfers) onChunk(store world.NodeID, c *ordealpb.SnapshotChunk) {
	key := state.PeerKey{Store: store, Region: c.GetRegionId()}
	t := ts.current[key]
	if t == nil {
		t = &transfer{PeerKey: key, began: ts.World.Now()}
		ts.current[key] = t
		ts.all = append(ts.all, t)
	}
	t.lastChunk = ts.World.Now()
	if len(c.GetData()) == 0 {
		return // an offer or a probe
	}
	ts.lastData[store] = ts.World.Now()
	if !slices.Contains(t.streams, c.GetId()) {
		t.streams = append(t.streams, c.GetId())
		ts.onNewStream(t, world.NodeID(c.GetFromPeer().GetStoreId()))
	}
	t.received += uint64(len(c.GetData()))
	ts.chunkBytes[store] += uint64(len(c.GetData()))
}

// onNewStream raises the bytes that t needs, if its new stream is justified.
func (ts *transfers) onNewStream(t *transfer, sender world.NodeID) {
	size := ts.built[state.PeerKey{Store: sender, Region: t.Region}]
	origin := transferOrigin{sender: sender, disruptions: ts.disruptions[t.Region] + ts.outages}
	if origin != t.origin {
		// Only what has arrived of the earlier copies was needed.
		t.needed = min(t.needed, t.received) + size
		t.origin = origin
		return
	}
	t.needed = max(t.needed, size) // the region has grown since an attempt that was refused
}

// onOperatorEnded checks that an expired operator was not waiting for a snapshot that is arriving,
// or that is queued behind others that are arriving.
func (ts *transfers) onOperatorEnded(e pd.OperatorEnded) {
	ts.CountChecks(checkMoveAbandoned, 1)
	if e.Outcome != schedule.OutcomeExpired {
		return
	}
	recent := ts.World.Now().Add(-ts.Knobs.Ticks(progressHeartbeats * ts.Knobs.Store.RegionHeartbeatTicks))
	for _, t := range ts.all {
		waits := t.Region == e.Operator.Region && !t.applied && t.began < recent && t.lastChunk > recent
		if waits && ts.lastData[t.Store] > recent {
			ts.Violate(checkMoveAbandoned, "operator %v expired although %s is receiving snapshots, and has %s of %s",
				e.Operator, phrase.Store(t.Store), realBytes(t.received), phrase.Region(t.Region))
		}
	}
}

// neededBy returns the bytes that were necessary for the transfers to a store that have been active
// since the given time.
func (ts *transfers) neededBy(store world.NodeID, since world.Time) uint64 {
	active := xslices.Filter(ts.all, func(t *transfer) bool { return t.Store == store && t.lastChunk >= since })
	return xslices.Sum(active, func(t *transfer) uint64 { return t.needed })
}

// movesTo returns the number of transfers to a store.
func (ts *transfers) movesTo(store world.NodeID) int {
	return xslices.Count(ts.all, func(t *transfer) bool { return t.Store == store })
}

// linkMeter measures the traffic to a store other than snapshots, from the meter's creation.
type linkMeter struct {
	*transfers
	// store is the store at the end of the link.
	store world.NodeID
	// bandwidth is the rate at which the store can receive snapshots, in bytes per second.
	bandwidth uint64
	// began is the time of the meter's creation.
	began world.Time
	// before is the traffic until then.
	before uint64
}

// meterLink returns a meter for a store whose link has the given bandwidth.
func (ts *transfers) meterLink(store world.NodeID, bandwidth uint64) *linkMeter {
	s := &ts.Knobs.Store
	perTick := min(s.SnapshotBytesPerTick, s.SnapshotBusyBytesPerTick)
	sendRate := uint64(time.Duration(perTick) * time.Second / s.TickInterval)
	m := &linkMeter{transfers: ts, store: store, bandwidth: min(bandwidth, sendRate), began: ts.World.Now()}
	m.before = m.otherBytes()
	return m
}

// otherBytes returns the bytes that stores have ever sent to the store, other than the chunks that
// it has received.
func (m *linkMeter) otherBytes() (bytes uint64) {
	for _, from := range m.Cluster.Stores() {
		_, sent := m.World.Sent(from, m.store)
		bytes += sent
	}
	return bytes - min(bytes, m.chunkBytes[m.store])
}

// timeFor returns the time that the link may take for the bytes, given the traffic with which they
// have had to share it. The load needs much less than half of the link, so more traffic than that
// is no excuse.
func (m *linkMeter) timeFor(bytes uint64) time.Duration {
	other := max(m.otherBytes(), m.before) - m.before
	shared := min(transferTime(other, m.bandwidth), m.World.Now().Sub(m.began)/2)
	return (transferTime(bytes, m.bandwidth) + shared) * transferPercent / 100
}
