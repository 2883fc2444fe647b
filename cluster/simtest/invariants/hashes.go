package invariants

import (
	"cmp"
	"slices"

	"ordeal/internal/kv/event"
	"ordeal/internal/kv/proto/metapb"
	"ordeal/internal/kv/proto/region"
	"ordeal/internal/phrase"
	"ordeal/internal/xslices"
	"ordeal/world"
)

var checkHashes = newCheck("replicas differ at one applied index",
	"Replicas with the same applied index hold the same data.")

var checkMajority = newCheck("consistency check without a majority",
	"A consistency check uses a majority of the voters to determine which data is correct.")

// statesMax is the number of recent data hashes, and of recent states, that are remembered per
// region.
const statesMax = 256

// ReplicaHash is the hash of a peer's data at an applied index.
type ReplicaHash event.StateHash

// indexHash holds the first hash that was computed at an index, and all stores that computed one.
type indexHash struct {
	// first is the hash with which all later ones are compared.
	first ReplicaHash
	// stores lists the stores that have computed a hash. It may contain duplicates.
	stores []world.NodeID
}

func init() { register(watchHashes) }

// watchHashes compares the hashes that stores compute for consistency checks. It also fails if a
// store finds a mismatch itself.
func watchHashes(ob *Observer) {
	event.On(&ob.StateHash, func(e event.StateHash) {
		actual := ReplicaHash(e)
		known, _ := ob.region(e.Region).hashes.put(e.Index, &indexHash{first: actual}, statesMax, ob.clock())
		if known.first.Hash != e.Hash || known.first.Pairs != e.Pairs {
			ob.CheckHashes([]ReplicaHash{known.first, actual})
		}
		known.stores = append(known.stores, e.Store)
	})
	event.On(&ob.Inconsistent, func(e event.Inconsistent) {
		ob.countCheck(checkHashes)
		ob.fail(checkHashes,
			untimedEvent("all replicas of %s applied entry %d", phrase.Region(e.Region), e.Index),
			ob.eventNow("%s found that the majority's hash %016x differs from its own (%016x)",
				phrase.Store(e.Store), e.Majority, e.Hash))
	})
	event.On(&ob.HashAgreed, ob.checkHashMajority)
}

// checkHashMajority checks that a majority of voters computed the hash that a leader accepts. As
// long as all replicas agree, no other check would reveal that the leader miscounted the majority.
func (ob *Observer) checkHashMajority(e event.HashAgreed) {
	hashed := &ob.region(e.Region.GetId()).hashes
	i, found := hashed.find(e.Index)
	if !found {
		return
	}
	// This deliberately does not use the function with which the store under test lists its voters.
	voters := storesOf(xslices.Filter(e.Region.GetPeers(), region.IsVoter))
	n := xslices.Count(voters, func(s world.NodeID) bool { return slices.Contains(hashed.values[i].stores, s) })
	ob.countCheck(checkMajority)
	if n <= len(voters)/2 {
		ob.fail(checkMajority,
			eventAt(hashed.insertedAt[i], "only stores %v had computed the hash of %s at index %d",
				hashed.values[i].stores, phrase.Region(e.Region.GetId()), e.Index),
			ob.eventNow("%s treated their responses as a majority of stores %v", phrase.Store(e.Store), voters))
	}
}

// CheckHashes checks that replicas of a region with the same applied index have the same data.
// hashes may be in any order and is not modified. Replicas at different indexes are not compared.
func (ob *Observer) CheckHashes(hashes []ReplicaHash) {
	hashes = slices.Clone(hashes)
	slices.SortStableFunc(hashes, func(a, b ReplicaHash) int {
		return cmp.Or(cmp.Compare(a.Region, b.Region), cmp.Compare(a.Index, b.Index), cmp.Compare(a.Store, b.Store))
	})
	for i := 1; i < len(hashes); i++ {
		a := &hashes[i-1]
		b := &hashes[i]
		if a.Region != b.Region || a.Index != b.Index {
			continue
		}
		ob.countCheck(checkHashes)
		if a.Hash != b.Hash || a.Pairs != b.Pairs {
			ob.fail(checkHashes,
				untimedEvent("%s had %d keys in %s at applied index %d",
					phrase.Store(a.Store), a.Pairs, phrase.Region(a.Region), a.Index),
				ob.eventNow("%s has %d keys and a different hash at that index", phrase.Store(b.Store), b.Pairs))
		}
	}
}

// storesOf returns the stores that host the peers.
func storesOf(peers []*metapb.Peer) []world.NodeID {
	return xslices.Map(peers, func(m *metapb.Peer) world.NodeID { return world.NodeID(m.GetStoreId()) })
}
