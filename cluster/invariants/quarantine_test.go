package invariants

import (
	"testing"

	"ordeal/internal/event"
	"ordeal/world"
)

func TestQuarantine(t *testing.T) {
	t.Parallel()
	runScenarios(t, []scenario{
		{"quarantined replica returns to service", checkQuarantine, func(v *Observer) {
			v.WatchDisks(func(world.NodeID) (made, durable uint64) { return 4, 4 })
			v.View = fakeView{damaged: true}
			v.Quarantined.Publish(event.Quarantined{Store: 1, Region: regionOf(7), Peer: 3, Reason: "corrupt block"})
			v.Started.Publish(event.Started{Store: 1, Region: regionOf(7, peerOn(1, 3))})
		}},
		{"quarantine undone by a crash, and a later peer", nil, func(v *Observer) {
			made := uint64(4)
			v.WatchDisks(func(world.NodeID) (uint64, uint64) { return made, 3 })
			v.View = fakeView{damaged: true}
			v.Quarantined.Publish(event.Quarantined{Store: 1, Region: regionOf(7), Peer: 3, Reason: "corrupt block"})
			made = 3
			v.Started.Publish(event.Started{Store: 1, Region: regionOf(7, peerOn(1, 3))})
			v.View = fakeView{damaged: true}
			v.Quarantined.Publish(event.Quarantined{Store: 1, Region: regionOf(8), Peer: 3, Reason: "corrupt block"})
			v.Started.Publish(event.Started{Store: 1, Region: regionOf(8, peerOn(1, 4))})
		}},
		{"quarantined without corruption", checkIntact, func(v *Observer) {
			v.View = fakeView{}
			v.Quarantined.Publish(event.Quarantined{Store: 1, Region: regionOf(7), Peer: 2001, Reason: "suspected corruption"})
		}},
		{"corrupt replica is quarantined and repaired", nil, func(v *Observer) {
			v.View = fakeView{damaged: true}
			v.Quarantined.Publish(event.Quarantined{Store: 1, Region: regionOf(7), Peer: 2001, Reason: "suspected corruption"})
			v.CheckRepaired(1, "corrupt block", nil)
		}},
		{"undetected corruption", checkRepaired, func(v *Observer) { v.CheckRepaired(1, "corrupt block", []uint64{7}) }},
	})
}
