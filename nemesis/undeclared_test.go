package nemesis

import (
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/internal/xslices"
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
		s, err := ParseSchedule(text)
		require.NoError(t, err)
		f := newFake(3)
		tb := NewTable(f, f.p.Now)
		row := tb.add(f, s[0], 0 /* step */, 0 /* index */, 0 /* action */)
		row.state, row.record.Nodes = rowActive, []world.NodeID{2}

		var disturbed []world.NodeID
		for _, r := range tb.Recent(func(world.Impairment) bool { return false }) {
			isDisturbance := func(i world.Impairment) bool { return i.Kind == world.NodeDisturbed }
			disturbed = xslices.Select(r.Impairments, isDisturbance, func(i world.Impairment) world.NodeID { return i.Node })
		}
		require.ElementsMatch(t, want, disturbed, text)
	}
}
