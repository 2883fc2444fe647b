package sim

import (
	"math/rand/v2"

	"github.com/cespare/xxhash/v2"

	"ordeal/internal/proto/ordealpb"
	"ordeal/internal/proto/wire"
	"ordeal/internal/xrand"
	"ordeal/world"
)

// garbleOdds is the number of packets of which one is garbled, on average.
const garbleOdds = 4

// GarbleMessages implements nemesis.GarbledMessages. ReleaseMessages also ends the damage.
func (mh *messageHolds) GarbleMessages(rng *rand.Rand) (garbled uint64) {
	mh.garbleRand = rng
	if rng != nil {
		mh.sim.World.SetMessageFilter(mh.filterPacket)
	}
	garbled, mh.garbled = mh.garbled, 0
	return garbled
}

// garble returns the payload to send. For some packets it corrupts the snapshot chunks, and sends a
// copy of the Raft messages and chunks to a wrong store, as if that store had reused an address.
func (mh *messageHolds) garble(from, to world.Addr, payload []byte) []byte {
	rng := mh.garbleRand
	if rng == nil || !mh.isFilteredLink(from.Node, to.Node) || rng.IntN(garbleOdds) > 0 {
		return payload
	}
	mh.garbled++
	packet := wire.MustDecode[ordealpb.StorePacket](payload)
	stores := mh.sim.Stores()
	if wrong := stores[rng.IntN(len(stores))]; wrong != to.Node {
		stray := wire.Marshal(&ordealpb.StorePacket{
			ClusterId:      packet.GetClusterId(),
			Generation:     packet.GetGeneration(),
			Raft:           packet.GetRaft(),
			SnapshotChunks: packet.GetSnapshotChunks(),
		})
		mh.sim.World.RunAfterStep(func() { mh.sim.World.Forward(from, world.Addr{Node: wrong}, stray) })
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
