package fault_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/internal/xslices"
	"ordeal/nemesis"
	"ordeal/nemesis/fault"
	"ordeal/world"
)

// TestFaultWithoutRecordedEffectDisturbsItsNodes lets faults become active without the helpers that record
// their effects.
func TestFaultWithoutRecordedEffectDisturbsItsNodes(t *testing.T) {
	t.Parallel()
	for text, want := range map[string][]world.NodeID{
		"+0s for 1s pause store(2)":           {2},
		"+0s transfer-leader region(0) to(0)": nil,
		"+0s transfer-leader pd to(0)":        nil,
	} {
		s, err := nemesis.ParseSchedule(text)
		require.NoError(t, err)
		tb := fault.NewTable(nil /* target */, func() world.Time { return 0 })
		row := tb.Add(nil /* target */, s[0], 0 /* step */, 0 /* index */, 0 /* action */)
		row.Activate(2)

		var disturbed []world.NodeID
		for _, r := range tb.Recent(func(world.Impairment) bool { return false }) {
			isDisturbance := func(i world.Impairment) bool { return i.Kind == world.NodeDisturbed }
			disturbed = xslices.Select(r.Impairments, isDisturbance, func(i world.Impairment) world.NodeID { return i.Node })
		}
		require.ElementsMatch(t, want, disturbed, text)
	}
}
