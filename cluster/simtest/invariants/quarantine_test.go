package invariants

import (
	"testing"

	"ordeal/internal/kv/event"
)

// TestQuarantine covers the invariant that corrupt replicas are repaired, and intact ones are never
// quarantined.
func TestQuarantine(t *testing.T) {
	t.Parallel()
	runScenarios(t, []scenario{
		{
			name:  "quarantined without corruption",
			check: checkIntact,
			do: func(v *Observer) {
				v.View = fakeView{}
				event.Publish(&v.Quarantined, event.Quarantined{
					Store:  1,
					Region: regionOf(7),
					Peer:   2001,
					Reason: "suspected corruption",
				})
			},
		},
		{
			name:  "corrupt replica is quarantined and repaired",
			check: nil,
			do: func(v *Observer) {
				v.View = fakeView{damaged: true}
				event.Publish(&v.Quarantined, event.Quarantined{
					Store:  1,
					Region: regionOf(7),
					Peer:   2001,
					Reason: "suspected corruption",
				})
				v.CheckRepaired(1, "corrupt block", nil)
			},
		},
		{
			name:  "undetected corruption",
			check: checkRepaired,
			do:    func(v *Observer) { v.CheckRepaired(1, "corrupt block", []uint64{7}) },
		},
		{name: "wrong disk refused", do: func(v *Observer) { v.CheckWrongDisk(1, 2, true) }},
		{name: "wrong disk accepted", check: checkWrongDisk, do: func(v *Observer) { v.CheckWrongDisk(1, 2, false) }},
	})
}
