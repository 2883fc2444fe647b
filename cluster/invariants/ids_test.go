package invariants

import (
	"testing"
)

func TestIDs(t *testing.T) {
	t.Parallel()
	runScenarios(t, []scenario{
		{"same ID for two peers of a region", checkIDs, func(v *Observer) {
			v.RecordID(7, 7, 0)
			v.RecordID(8, 7, 1)
			v.RecordID(8, 7, 2)
		}},
		{"region gets a previously allocated ID", checkIDs, func(v *Observer) {
			v.RecordID(9, 0, 0)
			v.RecordID(9, 9, 0)
		}},
		{"same use reported repeatedly", nil, func(v *Observer) {
			v.RecordID(7, 7, 0)
			v.RecordID(7, 7, 0)
			v.RecordID(8, 7, 1)
			v.RecordID(8, 7, 1)
		}},
	})
}
