package invariants

import (
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/internal/event"
	"ordeal/world"
)

func TestHibernation(t *testing.T) {
	t.Parallel()
	runScenarios(t, []scenario{
		{"hibernation with a lagging peer", checkHibernation, func(v *Observer) {
			v.Started.Publish(event.Started{Store: 1, Region: regionOf(7), Applied: 10, Term: 5, Vote: 1, Commit: 10})
			v.Started.Publish(event.Started{Store: 2, Region: regionOf(7), Applied: 9, Term: 5, Vote: 1, Commit: 9})
			v.Hibernated.Publish(event.Hibernated{Store: 1, Region: regionOf(7, peerOn(1, 11), peerOn(2, 12)), IsLeader: true, Applied: 10})
		}},
		{"peer loses applied entries in a crash", nil, func(v *Observer) {
			v.Started.Publish(event.Started{Store: 1, Region: regionOf(7), Applied: 9, Term: 5, Vote: 1, Commit: 9})
			v.Applied.Publish(event.Applied{Store: 1, Region: 7, Index: 10, Term: 5, Hash: 0xa})
			v.SnapshotApplied.Publish(event.SnapshotApplied{Store: 2, Region: regionOf(7), Index: 10, Term: 5})
			v.Started.Publish(event.Started{Store: 2, Region: regionOf(7), Applied: 9, Term: 5, Vote: 1, Commit: 9})
			v.Hibernated.Publish(event.Hibernated{Store: 1, Region: regionOf(7, peerOn(1, 11), peerOn(2, 12)), IsLeader: true, Applied: 10})
		}},
		{"stalled leader hibernates after a peer was destroyed", nil, func(v *Observer) {
			v.Started.Publish(event.Started{Store: 1, Region: regionOf(7), Applied: 10, Term: 5, Vote: 1, Commit: 10})
			v.PeerCreated.Publish(event.PeerCreated{Store: 2, Region: 7, Peer: 12})
			v.PeerDestroyed.Publish(event.PeerDestroyed{Store: 2, Region: 7, Peer: 12})
			v.PeerCreated.Publish(event.PeerCreated{Store: 2, Region: 7, Peer: 19})
			v.Hibernated.Publish(event.Hibernated{Store: 1, Region: regionOf(7, peerOn(1, 11), peerOn(2, 12)), IsLeader: true, Applied: 10})
		}},
	})
}

// TestHibernationWithLostPeer checks that a leader may hibernate based on the progress of a peer that
// has since been lost or replaced, but not if a peer with the same ID exists and is empty.
func TestHibernationWithLostPeer(t *testing.T) {
	t.Parallel()
	for again, violates := range map[uint64]bool{0: false, 12: true, 13: false} {
		v := New(nil, &event.Bus{})
		for _, store := range []world.NodeID{1, 2} {
			v.PeerCreated.Publish(event.PeerCreated{Store: store, Region: 7, Peer: uint64(10 + store)})
			v.Applied.Publish(event.Applied{Store: store, Region: 7, Index: 10, Term: 5, Hash: 1})
		}
		v.Loaded.Publish(event.Loaded{Store: 2})
		if again != 0 {
			v.PeerCreated.Publish(event.PeerCreated{Store: 2, Region: 7, Peer: again}) // the new peer is empty
		}
		v.Hibernated.Publish(event.Hibernated{Store: 1, Region: regionOf(7, peerOn(1, 11), peerOn(2, 12)), IsLeader: true, Applied: 10})
		require.Equal(t, violates, len(v.Violations()) > 0, again)
	}
}
