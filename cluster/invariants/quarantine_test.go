package invariants

import (
	"testing"

	"ordeal/internal/event"
)

func TestQuarantine(t *testing.T) {
	t.Parallel()
	runScenarios(t, []scenario{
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
