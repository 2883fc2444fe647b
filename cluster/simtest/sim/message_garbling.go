package sim

import (
	"math/rand/v2"

	"github.com/cespare/xxhash/v2"

	"ordeal/internal/kv/proto/ordealpb"
	"ordeal/internal/kv/proto/wire"
	"ordeal/internal/xrand"
	"ordeal/internal/xslices"
	"ordeal/world"
)

// garbleOdds is the number of packets of which one is garbled, on average.
const garbleOdds = 4

// garbler is one call of GarbleMessages.
type garbler struct {
	// rng chooses the packets.
	rng *rand.Rand
	// count is the number of garbled packets.
	count uint64
}

// GarbleMessages implements target.Internals.
func (mf *messageFilter) GarbleMessages(rng *rand.Rand) (stop func() (garbled uint64)) {
	g := &garbler{rng: rng}
	mf.garblers = append(mf.garblers, g)
	mf.updateFilter()
	return func() uint64 {
		mf.garblers = xslices.Without(mf.garblers, g)
		mf.updateFilter()
		return g.count
	}
}

// garble returns the payload to send. For some packets it corrupts the snapshot chunks, and sends a
// copy of the Raft messages and chunks to a wrong store, as if that store had reused an address.
func (mf *messageFilter) garble(g *garbler, from, to world.Addr, payload []byte) []byte {
	rng := g.rng
	if !mf.isFilteredLink(from.Node, to.Node) || rng.IntN(garbleOdds) > 0 {
		return payload
	}
	g.count++
	packet := wire.MustDecode[ordealpb.StorePacket](payload)
	stores := mf.sim.Stores()
	if wrong := stores[rng.IntN(len(stores))]; wrong != to.Node {
		stray := wire.Marshal(&ordealpb.StorePacket{
			ClusterId:      packet.GetClusterId(),
			Generation:     packet.GetGeneration(),
			Raft:           packet.GetRaft(),
			SnapshotChunks: packet.GetSnapshotChunks(),
		})
		mf.sim.World.RunAfterStep(func() { mf.sim.World.Forward(from, world.Addr{Node: wrong}, stray) })
	}

	for _, c := range packet.GetSnapshotChunks() {
		switch {
		case len(c.Data) > 0 && rng.IntN(2) == 0:
			c.Data[xrand.Between(rng, 0, len(c.Data)-1)]++
		case rng.IntN(3) > 0:
			// The chunk loses its pairs but remains valid. Only the stream's checksum reveals that.
			c.Data = nil
			c.Checksum = xxhash.Sum64(c.Header)
		default:
			c.Id = rng.Uint64()
		}
	}
	return wire.Marshal(packet)
}
