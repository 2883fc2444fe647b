package invariants

import (
	"testing"

	"ordeal/internal/event"
)

func TestReporter(t *testing.T) {
	t.Parallel()
	runScenarios(t, []scenario{
		{"region reported by a removed peer", checkReporter, func(v *Observer) { v.RegionReported.Publish(event.RegionReported{Store: 1, Region: regionOf(7)}) }},
		{"a region is reported by a member", nil, func(v *Observer) {
			v.RegionReported.Publish(event.RegionReported{Store: 1, Region: regionOf(7, newVoters(1)...)})
		}},
	})
}
