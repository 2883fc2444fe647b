package costs_test

import (
	"slices"

	"ordeal/cluster"
	"ordeal/internal/kv/event"
	"ordeal/world"
)

// pairOverhead is the size of the two lengths that precede each pair in a chunk of a snapshot.
const pairOverhead = 4

// link is one direction of the connection between two nodes.
type link struct{ from, to world.NodeID }

// traffic is an amount of traffic.
type traffic struct{ packets, bytes uint64 }

// trafficMeter measures the traffic of stores, PD and clients.
type trafficMeter struct {
	*script
	// began is the start of the measurement, and before holds each link's traffic until then.
	began  world.Time
	before map[link]traffic
	// snapshotBytes holds the size of each region's latest snapshot during the measurement.
	snapshotBytes map[uint64]int
	// chunkBytes is the size of the chunks that have arrived, whether or not they were accepted.
	chunkBytes int
}

func newTrafficMeter(s *script) *trafficMeter {
	m := &trafficMeter{script: s, before: map[link]traffic{}, snapshotBytes: map[uint64]int{}}
	event.On(&s.cfg.Store.Events.SnapshotBuilt, func(e event.Data) {
		size := 0
		if err := e.Pairs(func(key, value []byte) { size += len(key) + len(value) + pairOverhead }); err != nil {
			s.t.Errorf("read the snapshot of region %d: %v", e.Region, err)
		}
		m.snapshotBytes[e.Region] = size
	})
	event.On(&s.cfg.Store.Events.PacketReceived, func(e event.PacketReceived) {
		for _, chunk := range e.Packet.GetSnapshotChunks() {
			m.chunkBytes += len(chunk.GetData())
		}
	})
	return m
}

func (m *trafficMeter) reset() {
	m.began = m.world.Now()
	for _, from := range append(m.servers(), cluster.FirstClient) {
		for _, to := range m.servers() {
			packets, bytes := m.world.Sent(from, to)
			m.before[link{from: from, to: to}] = traffic{packets: packets, bytes: bytes}
		}
	}
	clear(m.snapshotBytes)
	m.chunkBytes = 0
}

func (m *trafficMeter) metrics() map[string]metric {
	return map[string]metric{
		"bytes-sent-per-byte":  m.bytesSentPerByte,
		"bytes-per-operation":  m.bytesPerOperation,
		"calls-per-operation":  m.callsPerOperation,
		"packets-per-tick":     m.packetsPerTick,
		"pd-calls-per-tick":    m.pdCallsPerTick,
		"chunk-bytes-per-byte": m.chunkBytesPerByte,
	}
}

// bytesSentPerByte returns the bytes that stores and PD have sent to each other, per follower and
// byte that clients have written.
func (m *trafficMeter) bytesSentPerByte() reading {
	sent := m.sent(m.servers(), m.servers())
	return reading{value: float64(sent.bytes) / float64(m.served.bytes*(m.cfg.Replicas-1))}
}

// bytesPerOperation returns the bytes that stores have sent to each other, per operation.
func (m *trafficMeter) bytesPerOperation() reading {
	sent := m.sent(m.sim.Stores(), m.sim.Stores())
	return reading{value: float64(sent.bytes) / float64(m.served.operations)}
}

// callsPerOperation returns the requests that clients have sent to stores and PD, per operation.
func (m *trafficMeter) callsPerOperation() reading {
	sent := m.sent([]world.NodeID{cluster.FirstClient}, m.servers())
	return reading{value: float64(sent.packets) / float64(m.served.operations)}
}

// packetsPerTick returns the rate of the busiest link between two stores. Stores batch their
// messages, so the rate must not depend on the number of peers.
func (m *trafficMeter) packetsPerTick() (r reading) {
	for _, from := range m.sim.Stores() {
		for _, to := range m.sim.Stores() {
			sent := m.sent([]world.NodeID{from}, []world.NodeID{to})
			r.raise(float64(sent.packets)/m.ticks(), "from s%d to s%d", from, to)
		}
	}
	return r
}

// pdCallsPerTick returns the highest rate of a store's messages to PD, per sender. The store and
// each of its peers count as one sender.
func (m *trafficMeter) pdCallsPerTick() (r reading) {
	peers := map[world.NodeID]int{}
	for _, p := range m.sim.Peers(nil) {
		peers[p.Store]++
	}
	for _, from := range m.sim.Stores() {
		sent := m.sent([]world.NodeID{from}, m.sim.PDs())
		r.raise(float64(sent.packets)/float64(1+peers[from])/m.ticks(), "from s%d", from)
	}
	return r
}

// chunkBytesPerByte returns the bytes of all chunks that have arrived, per byte of the regions of
// which stores have built snapshots. Each region counts once.
func (m *trafficMeter) chunkBytesPerByte() reading {
	needed := 0
	for _, size := range m.snapshotBytes {
		needed += size
	}
	return reading{value: float64(m.chunkBytes) / float64(needed)}
}

// servers returns the stores and the PD members.
func (m *trafficMeter) servers() []world.NodeID { return slices.Concat(m.sim.Stores(), m.sim.PDs()) }

// ticks returns the duration of the measurement in ticks of a store.
func (m *trafficMeter) ticks() float64 {
	return float64(m.world.Now().Sub(m.began)) / float64(m.cfg.Store.TickInterval)
}

// sent returns the traffic from the senders to the receivers during the measurement.
func (m *trafficMeter) sent(senders, receivers []world.NodeID) (sum traffic) {
	for _, from := range senders {
		for _, to := range receivers {
			packets, bytes := m.world.Sent(from, to)
			before := m.before[link{from: from, to: to}]
			sum.packets += packets - before.packets
			sum.bytes += bytes - before.bytes
		}
	}
	return sum
}
