package invariants

import (
	"testing"

	"ordeal/internal/kv/event"
)

// TestLog covers the invariant that replicas agree on their log entries, and apply committed
// entries once and in order.
func TestLog(t *testing.T) {
	t.Parallel()
	runScenarios(t, []scenario{
		{
			name:  "different entries at one index and term",
			check: checkLogMatch,
			do: func(v *Observer) {
				event.Publish(&v.Appended, event.Appended{Store: 1, Region: 7, Index: 10, Term: 5, Hash: 0xa})
				event.Publish(&v.Appended, event.Appended{Store: 2, Region: 7, Index: 10, Term: 5, Hash: 0xb})
			},
		},
		{
			name:  "different entries at one index in a second term",
			check: checkLogMatch,
			do: func(v *Observer) {
				event.Publish(&v.Appended, event.Appended{Store: 1, Region: 7, Index: 10, Term: 5, Hash: 0xa})
				event.Publish(&v.Appended, event.Appended{Store: 1, Region: 7, Index: 10, Term: 6, Hash: 0xb})
				event.Publish(&v.Appended, event.Appended{Store: 2, Region: 7, Index: 10, Term: 6, Hash: 0xc})
			},
		},
		{
			name:  "uncommitted entry is replaced",
			check: nil,
			do: func(v *Observer) {
				event.Publish(&v.Appended, event.Appended{Store: 1, Region: 7, Index: 10, Term: 5, Hash: 0xa})
				event.Publish(&v.Appended, event.Appended{Store: 2, Region: 7, Index: 10, Term: 6, Hash: 0xb})
				event.Publish(&v.Applied, event.Applied{Store: 2, Region: 7, Index: 10, Term: 6, Hash: 0xb})
				event.Publish(&v.Appended, event.Appended{Store: 1, Region: 7, Index: 10, Term: 6, Hash: 0xb})
				event.Publish(&v.Applied, event.Applied{Store: 1, Region: 7, Index: 10, Term: 6, Hash: 0xb})
			},
		},
		{
			name:  "a committed entry is replaced",
			check: checkCommitted,
			do: func(v *Observer) {
				event.Publish(&v.Appended, event.Appended{Store: 1, Region: 7, Index: 10, Term: 5, Hash: 0xa})
				event.Publish(&v.Applied, event.Applied{Store: 1, Region: 7, Index: 10, Term: 5, Hash: 0xa})
				event.Publish(&v.Appended, event.Appended{Store: 1, Region: 7, Index: 10, Term: 6, Hash: 0xb})
			},
		},
		{
			name:  "stores disagree about a committed entry",
			check: checkCommitted,
			do: func(v *Observer) {
				event.Publish(&v.Applied, event.Applied{Store: 1, Region: 7, Index: 10, Term: 5, Hash: 0xa})
				event.Publish(&v.Applied, event.Applied{Store: 2, Region: 7, Index: 10, Term: 6, Hash: 0xa})
			},
		},
		{
			name:  "stores apply different entries",
			check: checkCommitted,
			do: func(v *Observer) {
				event.Publish(&v.Applied, event.Applied{Store: 1, Region: 7, Index: 10, Term: 5, Hash: 0xa})
				event.Publish(&v.Applied, event.Applied{Store: 2, Region: 7, Index: 10, Term: 5, Hash: 0xb})
			},
		},
		{
			name:  "snapshot term differs from the committed entry",
			check: checkCommitted,
			do: func(v *Observer) {
				event.Publish(&v.Applied, event.Applied{Store: 1, Region: 7, Index: 10, Term: 5, Hash: 0xa})
				event.Publish(&v.SnapshotApplied, event.SnapshotApplied{Store: 2, Region: regionOf(7), Index: 10, Term: 4})
			},
		},
		{
			name:  "an index is skipped",
			check: checkOrder,
			do: func(v *Observer) {
				event.Publish(&v.Applied, event.Applied{Store: 1, Region: 7, Index: 10, Term: 5, Hash: 0xa})
				event.Publish(&v.Applied, event.Applied{Store: 1, Region: 7, Index: 12, Term: 5, Hash: 0xb})
			},
		},
		{
			name:  "an index is applied twice",
			check: checkOrder,
			do: func(v *Observer) {
				event.Publish(&v.Applied, event.Applied{Store: 1, Region: 7, Index: 10, Term: 5, Hash: 0xa})
				event.Publish(&v.Applied, event.Applied{Store: 1, Region: 7, Index: 10, Term: 5, Hash: 0xa})
			},
		},
		{
			name:  "snapshot is older than the applied index",
			check: checkOrder,
			do: func(v *Observer) {
				event.Publish(&v.Applied, event.Applied{Store: 1, Region: 7, Index: 10, Term: 5, Hash: 0xa})
				event.Publish(&v.SnapshotApplied, event.SnapshotApplied{Store: 1, Region: regionOf(7), Index: 9, Term: 5})
			},
		},
		{
			name:  "destroyed peer applies an entry",
			check: checkOrder,
			do: func(v *Observer) {
				event.Publish(&v.Applied, event.Applied{Store: 1, Region: 7, Index: 10, Term: 5, Hash: 0xa})
				event.Publish(&v.PeerDestroyed, event.PeerDestroyed{Store: 1, Region: 7, Peer: 100})
				event.Publish(&v.Applied, event.Applied{Store: 1, Region: 7, Index: 11, Term: 5, Hash: 0xb})
			},
		},
		{
			name:  "in order across a snapshot, a restart and a new peer",
			check: nil,
			do: func(v *Observer) {
				event.Publish(&v.Applied, event.Applied{Store: 1, Region: 7, Index: 10, Term: 5, Hash: 0xa})
				event.Publish(&v.Applied, event.Applied{Store: 1, Region: 7, Index: 11, Term: 5, Hash: 0xb})
				event.Publish(&v.Started, event.Started{Store: 1, Region: regionOf(7), Applied: 9, Term: 5, Vote: 1, Commit: 9})
				event.Publish(&v.Applied, event.Applied{Store: 1, Region: 7, Index: 10, Term: 5, Hash: 0xa})
				event.Publish(&v.SnapshotApplied, event.SnapshotApplied{Store: 1, Region: regionOf(7), Index: 20, Term: 6})
				event.Publish(&v.Applied, event.Applied{Store: 1, Region: 7, Index: 21, Term: 6, Hash: 0xc})
				event.Publish(&v.PeerDestroyed, event.PeerDestroyed{Store: 1, Region: 7, Peer: 100})
				event.Publish(&v.PeerCreated, event.PeerCreated{Store: 1, Region: 7, Peer: 101})
				event.Publish(&v.Applied, event.Applied{Store: 1, Region: 7, Index: 11, Term: 5, Hash: 0xb})
			},
		},
		{
			name:  "different entry is applied after a restart",
			check: checkCommitted,
			do: func(v *Observer) {
				event.Publish(&v.Applied, event.Applied{Store: 1, Region: 7, Index: 10, Term: 5, Hash: 0xa})
				event.Publish(&v.Started, event.Started{Store: 1, Region: regionOf(7), Applied: 9, Term: 5, Vote: 1, Commit: 9})
				event.Publish(&v.Applied, event.Applied{Store: 1, Region: 7, Index: 10, Term: 6, Hash: 0xb})
			},
		},
	})
}
