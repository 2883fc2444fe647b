package invariants

import (
	"testing"

	"ordeal/internal/kv/event"
)

func TestReporter(t *testing.T) {
	t.Parallel()
	runScenarios(t, []scenario{
		{
			name:  "region reported by a removed peer",
			check: checkReporter,
			do: func(v *Observer) {
				event.Publish(&v.RegionReported, event.RegionReported{Store: 1, Region: regionOf(7)})
			},
		},
		{
			name:  "a region is reported by a member",
			check: nil,
			do: func(v *Observer) {
				event.Publish(&v.RegionReported, event.RegionReported{Store: 1, Region: regionOf(7, newVoters(1)...)})
			},
		},
	})
}
