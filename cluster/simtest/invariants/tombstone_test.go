package invariants

import (
	"testing"

	"ordeal/internal/kv/event"
)

// TestTombstone covers the invariant that a destroyed peer is never recreated.
func TestTombstone(t *testing.T) {
	t.Parallel()
	runScenarios(t, []scenario{
		{
			name:  "tombstoned peer is recreated",
			check: checkTombstone,
			do: func(v *Observer) {
				event.Publish(&v.PeerCreated, event.PeerCreated{Store: 1, Region: 7, Peer: 100})
				event.Publish(&v.PeerDestroyed, event.PeerDestroyed{Store: 1, Region: 7, Peer: 100})
				event.Publish(&v.PeerCreated, event.PeerCreated{Store: 1, Region: 7, Peer: 100})
			},
		},
		{
			name:  "older peer is created",
			check: checkTombstone,
			do: func(v *Observer) {
				event.Publish(&v.PeerDestroyed, event.PeerDestroyed{Store: 1, Region: 7, Peer: 100})
				event.Publish(&v.PeerCreated, event.PeerCreated{Store: 1, Region: 7, Peer: 99})
			},
		},
		{
			name:  "tombstoned peer is recreated after a crash",
			check: checkTombstone,
			do: func(v *Observer) {
				event.Publish(&v.PeerDestroyed, event.PeerDestroyed{Store: 1, Region: 7, Peer: 100})
				event.Publish(&v.PeerCreated, event.PeerCreated{Store: 1, Region: 7, Peer: 110})
				event.Publish(&v.Loaded, event.Loaded{Store: 1})
				event.Publish(&v.PeerCreated, event.PeerCreated{Store: 1, Region: 7, Peer: 100})
			},
		},
		{
			name:  "older peer is created after a crash undid a newer one",
			check: nil,
			do: func(v *Observer) {
				event.Publish(&v.PeerCreated, event.PeerCreated{Store: 1, Region: 7, Peer: 110})
				event.Publish(&v.Loaded, event.Loaded{Store: 1})
				event.Publish(&v.PeerCreated, event.PeerCreated{Store: 1, Region: 7, Peer: 100})
			},
		},
		{
			name:  "a newer peer and other stores' peers",
			check: nil,
			do: func(v *Observer) {
				event.Publish(&v.PeerDestroyed, event.PeerDestroyed{Store: 1, Region: 7, Peer: 100})
				event.Publish(&v.PeerCreated, event.PeerCreated{Store: 1, Region: 7, Peer: 101})
				event.Publish(&v.PeerCreated, event.PeerCreated{Store: 2, Region: 7, Peer: 90})
				event.Publish(&v.PeerCreated, event.PeerCreated{Store: 1, Region: 8, Peer: 90})
			},
		},
	})
}
