package invariants

import (
	"testing"

	"ordeal/internal/kv/event"
)

// TestHashes covers the invariant that replicas at the same applied index have the same data, as
// determined by a majority of the voters.
func TestHashes(t *testing.T) {
	t.Parallel()
	runScenarios(t, []scenario{
		{
			name:  "same applied index, different hash",
			check: checkHashes,
			do: func(v *Observer) {
				v.CheckHashes([]ReplicaHash{{3, 7, 10, 1, 2}, {2, 7, 9, 5, 5}, {1, 7, 10, 2, 2}})
			},
		},
		{
			name:  "same applied index, different number of pairs",
			check: checkHashes,
			do: func(v *Observer) {
				v.CheckHashes([]ReplicaHash{{1, 7, 10, 1, 2}, {2, 7, 10, 1, 3}})
			},
		},
		{
			name:  "same applied index, different state",
			check: checkHashes,
			do: func(v *Observer) {
				event.Publish(&v.StateHash, event.StateHash{Store: 1, Region: 7, Index: 10, Hash: 1, Pairs: 2})
				event.Publish(&v.StateHash, event.StateHash{Store: 2, Region: 7, Index: 9, Hash: 5, Pairs: 5})
				event.Publish(&v.StateHash, event.StateHash{Store: 3, Region: 7, Index: 10, Hash: 2, Pairs: 2})
			},
		},
		{
			name:  "equal states",
			check: nil,
			do: func(v *Observer) {
				event.Publish(&v.StateHash, event.StateHash{Store: 1, Region: 7, Index: 10, Hash: 1, Pairs: 2})
				event.Publish(&v.StateHash, event.StateHash{Store: 2, Region: 7, Index: 10, Hash: 1, Pairs: 2})
				event.Publish(&v.StateHash, event.StateHash{Store: 2, Region: 8, Index: 10, Hash: 2, Pairs: 2})
				event.Publish(&v.StateHash, event.StateHash{Store: 2, Region: 7, Index: 11, Hash: 2, Pairs: 2})
			},
		},
		{
			name:  "equal hashes, or different indexes and regions",
			check: nil,
			do: func(v *Observer) {
				v.CheckHashes(nil)
				v.CheckHashes([]ReplicaHash{{1, 7, 10, 1, 2}, {2, 7, 11, 2, 2}, {3, 7, 10, 1, 2}, {1, 8, 10, 3, 3}})
			},
		},
		{
			name:  "one store counted twice",
			check: checkMajority,
			do: func(v *Observer) {
				event.Publish(&v.StateHash, event.StateHash{Store: 1, Region: 7, Index: 10, Hash: 1, Pairs: 2})
				event.Publish(&v.StateHash, event.StateHash{Store: 1, Region: 7, Index: 10, Hash: 1, Pairs: 2})
				event.Publish(&v.HashAgreed, event.HashAgreed{Store: 1, Region: regionOf(7, peers...), Index: 10})
			},
		},
		{
			name:  "majority includes a non-voter",
			check: checkMajority,
			do: func(v *Observer) {
				event.Publish(&v.StateHash, event.StateHash{Store: 1, Region: 7, Index: 10, Hash: 1, Pairs: 2})
				event.Publish(&v.StateHash, event.StateHash{Store: 4, Region: 7, Index: 10, Hash: 1, Pairs: 2})
				event.Publish(&v.HashAgreed, event.HashAgreed{Store: 1, Region: regionOf(7, peers...), Index: 10})
			},
		},
		{
			name:  "valid majority",
			check: nil,
			do: func(v *Observer) {
				event.Publish(&v.StateHash, event.StateHash{Store: 1, Region: 7, Index: 10, Hash: 1, Pairs: 2})
				event.Publish(&v.StateHash, event.StateHash{Store: 2, Region: 7, Index: 10, Hash: 1, Pairs: 2})
				event.Publish(&v.HashAgreed, event.HashAgreed{Store: 1, Region: regionOf(7, peers...), Index: 10})
				event.Publish(&v.HashAgreed, event.HashAgreed{Store: 1, Region: regionOf(7, peers...), Index: 9})
			},
		},
		{
			name:  "majority has a different hash",
			check: checkHashes,
			do: func(v *Observer) {
				event.Publish(&v.Inconsistent, event.Inconsistent{Store: 1, Region: 7, Index: 10, Hash: 1, Majority: 2})
			},
		},
	})
}
