package invariants

import (
	"testing"

	"ordeal/internal/event"
	"ordeal/world"
)

func TestQuarantine(t *testing.T) {
	t.Parallel()
	try(t, []scenario{
		{"a quarantined replica comes back", checkQuarantine, func(v *Observer) {
			v.WatchDisks(func(world.NodeID) (made, durable uint64) { return 4, 4 })
			v.View = view{damaged: true}
			v.Quarantined.Tell(event.Quarantined{Store: 1, Region: regionOf(7), Peer: 3, Why: "a block is damaged"})
			v.Started.Tell(event.Started{Store: 1, Region: regionOf(7, peerOn(1, 3))})
		}},
		{"a crash takes a quarantine, and a later peer is fine", nil, func(v *Observer) {
			made := uint64(4)
			v.WatchDisks(func(world.NodeID) (uint64, uint64) { return made, 3 })
			v.View = view{damaged: true}
			v.Quarantined.Tell(event.Quarantined{Store: 1, Region: regionOf(7), Peer: 3, Why: "a block is damaged"})
			made = 3
			v.Started.Tell(event.Started{Store: 1, Region: regionOf(7, peerOn(1, 3))})
			v.View = view{damaged: true}
			v.Quarantined.Tell(event.Quarantined{Store: 1, Region: regionOf(8), Peer: 3, Why: "a block is damaged"})
			v.Started.Tell(event.Started{Store: 1, Region: regionOf(8, peerOn(1, 4))})
		}},
		{"quarantined without a reason", checkIntact, func(v *Observer) {
			v.View = view{}
			v.Quarantined.Tell(event.Quarantined{Store: 1, Region: regionOf(7), Peer: 2001, Why: "it looks bad"})
		}},
		{"quarantined since it was damaged, and repaired", nil, func(v *Observer) {
			v.View = view{damaged: true}
			v.Quarantined.Tell(event.Quarantined{Store: 1, Region: regionOf(7), Peer: 2001, Why: "it looks bad"})
			v.CheckRepaired(1, "a block is damaged", nil)
		}},
		{"damage that nobody has noticed", checkRepaired, func(v *Observer) { v.CheckRepaired(1, "a block is damaged", []uint64{7}) }},
	})
}
