package invariants

import (
	"testing"

	"ordeal/internal/event"
)

func TestTombstone(t *testing.T) {
	t.Parallel()
	try(t, []scenario{
		{"a peer rises from its tombstone", checkTombstone, func(v *Observer) {
			v.PeerCreated.Tell(event.PeerCreated{Store: 1, Region: 7, Peer: 100})
			v.PeerDestroyed.Tell(event.PeerDestroyed{Store: 1, Region: 7, Peer: 100})
			v.PeerCreated.Tell(event.PeerCreated{Store: 1, Region: 7, Peer: 100})
		}},
		{"an older peer rises", checkTombstone, func(v *Observer) {
			v.PeerDestroyed.Tell(event.PeerDestroyed{Store: 1, Region: 7, Peer: 100})
			v.PeerCreated.Tell(event.PeerCreated{Store: 1, Region: 7, Peer: 99})
		}},
		{"a peer rises from its tombstone after a crash", checkTombstone, func(v *Observer) {
			v.PeerDestroyed.Tell(event.PeerDestroyed{Store: 1, Region: 7, Peer: 100})
			v.PeerCreated.Tell(event.PeerCreated{Store: 1, Region: 7, Peer: 110})
			v.Loaded.Tell(event.Loaded{Store: 1})
			v.PeerCreated.Tell(event.PeerCreated{Store: 1, Region: 7, Peer: 100})
		}},
		{"a crash takes a new peer, and with it that there can be no older one", nil, func(v *Observer) {
			v.PeerCreated.Tell(event.PeerCreated{Store: 1, Region: 7, Peer: 110})
			v.Loaded.Tell(event.Loaded{Store: 1})
			v.PeerCreated.Tell(event.PeerCreated{Store: 1, Region: 7, Peer: 100})
		}},
		{"a newer peer and other stores' peers", nil, func(v *Observer) {
			v.PeerDestroyed.Tell(event.PeerDestroyed{Store: 1, Region: 7, Peer: 100})
			v.PeerCreated.Tell(event.PeerCreated{Store: 1, Region: 7, Peer: 101})
			v.PeerCreated.Tell(event.PeerCreated{Store: 2, Region: 7, Peer: 90})
			v.PeerCreated.Tell(event.PeerCreated{Store: 1, Region: 8, Peer: 90})
		}},
	})
}
