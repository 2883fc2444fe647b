package invariants

import (
	"testing"

	"ordeal/internal/event"
)

func TestHashes(t *testing.T) {
	t.Parallel()
	try(t, []scenario{
		{"equal applied index, other hash", checkHashes, func(v *Observer) {
			v.CheckHashes([]ReplicaHash{{3, 7, 10, 1, 2}, {2, 7, 9, 5, 5}, {1, 7, 10, 2, 2}})
		}},
		{"equal applied index, other number of pairs", checkHashes, func(v *Observer) {
			v.CheckHashes([]ReplicaHash{{1, 7, 10, 1, 2}, {2, 7, 10, 1, 3}})
		}},
		{"equal applied index, other state", checkHashes, func(v *Observer) {
			v.StateHash.Tell(event.StateHash{Store: 1, Region: 7, Index: 10, Hash: 1, Pairs: 2})
			v.StateHash.Tell(event.StateHash{Store: 2, Region: 7, Index: 9, Hash: 5, Pairs: 5})
			v.StateHash.Tell(event.StateHash{Store: 3, Region: 7, Index: 10, Hash: 2, Pairs: 2})
		}},
		{"equal states", nil, func(v *Observer) {
			v.StateHash.Tell(event.StateHash{Store: 1, Region: 7, Index: 10, Hash: 1, Pairs: 2})
			v.StateHash.Tell(event.StateHash{Store: 2, Region: 7, Index: 10, Hash: 1, Pairs: 2})
			v.StateHash.Tell(event.StateHash{Store: 2, Region: 8, Index: 10, Hash: 2, Pairs: 2})
			v.StateHash.Tell(event.StateHash{Store: 2, Region: 7, Index: 11, Hash: 2, Pairs: 2})
		}},
		{"equal hashes, or other indexes and regions", nil, func(v *Observer) {
			v.CheckHashes(nil)
			v.CheckHashes([]ReplicaHash{{1, 7, 10, 1, 2}, {2, 7, 11, 2, 2}, {3, 7, 10, 1, 2}, {1, 8, 10, 3, 3}})
		}},
		{"a majority that is none", checkMajority, func(v *Observer) {
			v.StateHash.Tell(event.StateHash{Store: 1, Region: 7, Index: 10, Hash: 1, Pairs: 2})
			v.StateHash.Tell(event.StateHash{Store: 1, Region: 7, Index: 10, Hash: 1, Pairs: 2})
			v.HashAgreed.Tell(event.HashAgreed{Store: 1, Region: regionOf(7, peers...), Index: 10})
		}},
		{"a majority with one who has no vote", checkMajority, func(v *Observer) {
			v.StateHash.Tell(event.StateHash{Store: 1, Region: 7, Index: 10, Hash: 1, Pairs: 2})
			v.StateHash.Tell(event.StateHash{Store: 4, Region: 7, Index: 10, Hash: 1, Pairs: 2})
			v.HashAgreed.Tell(event.HashAgreed{Store: 1, Region: regionOf(7, peers...), Index: 10})
		}},
		{"a majority", nil, func(v *Observer) {
			v.StateHash.Tell(event.StateHash{Store: 1, Region: 7, Index: 10, Hash: 1, Pairs: 2})
			v.StateHash.Tell(event.StateHash{Store: 2, Region: 7, Index: 10, Hash: 1, Pairs: 2})
			v.HashAgreed.Tell(event.HashAgreed{Store: 1, Region: regionOf(7, peers...), Index: 10})
			v.HashAgreed.Tell(event.HashAgreed{Store: 1, Region: regionOf(7, peers...), Index: 9})
		}},
		{"a majority has something else", checkHashes, func(v *Observer) {
			v.Inconsistent.Tell(event.Inconsistent{Store: 1, Region: 7, Index: 10, Hash: 1, Majority: 2})
		}},
	})
}
