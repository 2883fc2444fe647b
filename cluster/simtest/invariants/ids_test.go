package invariants

import (
	"testing"
)

// TestIDs covers the invariant that an ID is allocated only once.
func TestIDs(t *testing.T) {
	t.Parallel()
	runScenarios(t, []scenario{
		{
			name:  "same ID for two peers of a region",
			check: checkIDs,
			do: func(v *Observer) {
				v.RecordID(7, 7, 0)
				v.RecordID(8, 7, 1)
				v.RecordID(8, 7, 2)
			},
		},
		{
			name:  "region gets a previously allocated ID",
			check: checkIDs,
			do: func(v *Observer) {
				v.RecordID(9, 0, 0)
				v.RecordID(9, 9, 0)
			},
		},
		{
			name:  "same use reported repeatedly",
			check: nil,
			do: func(v *Observer) {
				v.RecordID(7, 7, 0)
				v.RecordID(7, 7, 0)
				v.RecordID(8, 7, 1)
				v.RecordID(8, 7, 1)
			},
		},
	})
}
