package invariants

import (
	"testing"

	"ordeal/internal/event"
)

func TestHashes(t *testing.T) {
	t.Parallel()
	runScenarios(t, []scenario{
		{"same applied index, different hash", checkHashes, func(v *Observer) {
			v.CheckHashes([]ReplicaHash{{3, 7, 10, 1, 2}, {2, 7, 9, 5, 5}, {1, 7, 10, 2, 2}})
		}},
		{"same applied index, different number of pairs", checkHashes, func(v *Observer) {
			v.CheckHashes([]ReplicaHash{{1, 7, 10, 1, 2}, {2, 7, 10, 1, 3}})
		}},
		{"same applied index, different state", checkHashes, func(v *Observer) {
			v.StateHash.Publish(event.StateHash{Store: 1, Region: 7, Index: 10, Hash: 1, Pairs: 2})
			v.StateHash.Publish(event.StateHash{Store: 2, Region: 7, Index: 9, Hash: 5, Pairs: 5})
			v.StateHash.Publish(event.StateHash{Store: 3, Region: 7, Index: 10, Hash: 2, Pairs: 2})
		}},
		{"equal states", nil, func(v *Observer) {
			v.StateHash.Publish(event.StateHash{Store: 1, Region: 7, Index: 10, Hash: 1, Pairs: 2})
			v.StateHash.Publish(event.StateHash{Store: 2, Region: 7, Index: 10, Hash: 1, Pairs: 2})
			v.StateHash.Publish(event.StateHash{Store: 2, Region: 8, Index: 10, Hash: 2, Pairs: 2})
			v.StateHash.Publish(event.StateHash{Store: 2, Region: 7, Index: 11, Hash: 2, Pairs: 2})
		}},
		{"equal hashes, or different indexes and regions", nil, func(v *Observer) {
			v.CheckHashes(nil)
			v.CheckHashes([]ReplicaHash{{1, 7, 10, 1, 2}, {2, 7, 11, 2, 2}, {3, 7, 10, 1, 2}, {1, 8, 10, 3, 3}})
		}},
		{"one store counted twice", checkMajority, func(v *Observer) {
			v.StateHash.Publish(event.StateHash{Store: 1, Region: 7, Index: 10, Hash: 1, Pairs: 2})
			v.StateHash.Publish(event.StateHash{Store: 1, Region: 7, Index: 10, Hash: 1, Pairs: 2})
			v.HashAgreed.Publish(event.HashAgreed{Store: 1, Region: regionOf(7, peers...), Index: 10})
		}},
		{"majority includes a non-voter", checkMajority, func(v *Observer) {
			v.StateHash.Publish(event.StateHash{Store: 1, Region: 7, Index: 10, Hash: 1, Pairs: 2})
			v.StateHash.Publish(event.StateHash{Store: 4, Region: 7, Index: 10, Hash: 1, Pairs: 2})
			v.HashAgreed.Publish(event.HashAgreed{Store: 1, Region: regionOf(7, peers...), Index: 10})
		}},
		{"valid majority", nil, func(v *Observer) {
			v.StateHash.Publish(event.StateHash{Store: 1, Region: 7, Index: 10, Hash: 1, Pairs: 2})
			v.StateHash.Publish(event.StateHash{Store: 2, Region: 7, Index: 10, Hash: 1, Pairs: 2})
			v.HashAgreed.Publish(event.HashAgreed{Store: 1, Region: regionOf(7, peers...), Index: 10})
			v.HashAgreed.Publish(event.HashAgreed{Store: 1, Region: regionOf(7, peers...), Index: 9})
		}},
		{"majority has a different hash", checkHashes, func(v *Observer) {
			v.Inconsistent.Publish(event.Inconsistent{Store: 1, Region: 7, Index: 10, Hash: 1, Majority: 2})
		}},
	})
}
