package invariants

import (
	"testing"

	"ordeal/internal/event"
)

func TestLog(t *testing.T) {
	t.Parallel()
	runScenarios(t, []scenario{
		{"different entries at one index and term", checkLogMatch, func(v *Observer) {
			v.Appended.Publish(event.Appended{Store: 1, Region: 7, Index: 10, Term: 5, Hash: 0xa})
			v.Appended.Publish(event.Appended{Store: 2, Region: 7, Index: 10, Term: 5, Hash: 0xb})
		}},
		{"different entries at one index in a second term", checkLogMatch, func(v *Observer) {
			v.Appended.Publish(event.Appended{Store: 1, Region: 7, Index: 10, Term: 5, Hash: 0xa})
			v.Appended.Publish(event.Appended{Store: 1, Region: 7, Index: 10, Term: 6, Hash: 0xb})
			v.Appended.Publish(event.Appended{Store: 2, Region: 7, Index: 10, Term: 6, Hash: 0xc})
		}},
		{"uncommitted entry is replaced", nil, func(v *Observer) {
			v.Appended.Publish(event.Appended{Store: 1, Region: 7, Index: 10, Term: 5, Hash: 0xa})
			v.Appended.Publish(event.Appended{Store: 2, Region: 7, Index: 10, Term: 6, Hash: 0xb})
			v.Applied.Publish(event.Applied{Store: 2, Region: 7, Index: 10, Term: 6, Hash: 0xb})
			v.Appended.Publish(event.Appended{Store: 1, Region: 7, Index: 10, Term: 6, Hash: 0xb})
			v.Applied.Publish(event.Applied{Store: 1, Region: 7, Index: 10, Term: 6, Hash: 0xb})
		}},
		{"a committed entry is replaced", checkCommitted, func(v *Observer) {
			v.Appended.Publish(event.Appended{Store: 1, Region: 7, Index: 10, Term: 5, Hash: 0xa})
			v.Applied.Publish(event.Applied{Store: 1, Region: 7, Index: 10, Term: 5, Hash: 0xa})
			v.Appended.Publish(event.Appended{Store: 1, Region: 7, Index: 10, Term: 6, Hash: 0xb})
		}},
		{"stores disagree about a committed entry", checkCommitted, func(v *Observer) {
			v.Applied.Publish(event.Applied{Store: 1, Region: 7, Index: 10, Term: 5, Hash: 0xa})
			v.Applied.Publish(event.Applied{Store: 2, Region: 7, Index: 10, Term: 6, Hash: 0xa})
		}},
		{"stores apply different entries", checkCommitted, func(v *Observer) {
			v.Applied.Publish(event.Applied{Store: 1, Region: 7, Index: 10, Term: 5, Hash: 0xa})
			v.Applied.Publish(event.Applied{Store: 2, Region: 7, Index: 10, Term: 5, Hash: 0xb})
		}},
		{"snapshot term differs from the committed entry", checkCommitted, func(v *Observer) {
			v.Applied.Publish(event.Applied{Store: 1, Region: 7, Index: 10, Term: 5, Hash: 0xa})
			v.SnapshotApplied.Publish(event.SnapshotApplied{Store: 2, Region: regionOf(7), Index: 10, Term: 4})
		}},
		{"an index is skipped", checkOrder, func(v *Observer) {
			v.Applied.Publish(event.Applied{Store: 1, Region: 7, Index: 10, Term: 5, Hash: 0xa})
			v.Applied.Publish(event.Applied{Store: 1, Region: 7, Index: 12, Term: 5, Hash: 0xb})
		}},
		{"an index is applied twice", checkOrder, func(v *Observer) {
			v.Applied.Publish(event.Applied{Store: 1, Region: 7, Index: 10, Term: 5, Hash: 0xa})
			v.Applied.Publish(event.Applied{Store: 1, Region: 7, Index: 10, Term: 5, Hash: 0xa})
		}},
		{"snapshot is older than the applied index", checkOrder, func(v *Observer) {
			v.Applied.Publish(event.Applied{Store: 1, Region: 7, Index: 10, Term: 5, Hash: 0xa})
			v.SnapshotApplied.Publish(event.SnapshotApplied{Store: 1, Region: regionOf(7), Index: 9, Term: 5})
		}},
		{"destroyed peer applies an entry", checkOrder, func(v *Observer) {
			v.Applied.Publish(event.Applied{Store: 1, Region: 7, Index: 10, Term: 5, Hash: 0xa})
			v.PeerDestroyed.Publish(event.PeerDestroyed{Store: 1, Region: 7, Peer: 100})
			v.Applied.Publish(event.Applied{Store: 1, Region: 7, Index: 11, Term: 5, Hash: 0xb})
		}},
		{"in order across a snapshot, a restart and a new peer", nil, func(v *Observer) {
			v.Applied.Publish(event.Applied{Store: 1, Region: 7, Index: 10, Term: 5, Hash: 0xa})
			v.Applied.Publish(event.Applied{Store: 1, Region: 7, Index: 11, Term: 5, Hash: 0xb})
			v.Started.Publish(event.Started{Store: 1, Region: regionOf(7), Applied: 9, Term: 5, Vote: 1, Commit: 9})
			v.Applied.Publish(event.Applied{Store: 1, Region: 7, Index: 10, Term: 5, Hash: 0xa})
			v.SnapshotApplied.Publish(event.SnapshotApplied{Store: 1, Region: regionOf(7), Index: 20, Term: 6})
			v.Applied.Publish(event.Applied{Store: 1, Region: 7, Index: 21, Term: 6, Hash: 0xc})
			v.PeerDestroyed.Publish(event.PeerDestroyed{Store: 1, Region: 7, Peer: 100})
			v.PeerCreated.Publish(event.PeerCreated{Store: 1, Region: 7, Peer: 101})
			v.Applied.Publish(event.Applied{Store: 1, Region: 7, Index: 11, Term: 5, Hash: 0xb})
		}},
		{"different entry is applied after a restart", checkCommitted, func(v *Observer) {
			v.Applied.Publish(event.Applied{Store: 1, Region: 7, Index: 10, Term: 5, Hash: 0xa})
			v.Started.Publish(event.Started{Store: 1, Region: regionOf(7), Applied: 9, Term: 5, Vote: 1, Commit: 9})
			v.Applied.Publish(event.Applied{Store: 1, Region: 7, Index: 10, Term: 6, Hash: 0xb})
		}},
	})
}
