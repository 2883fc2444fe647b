package knobs

import (
	"maps"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
)

// knobValues returns the values of the knobs in a group, by name.
func knobValues(k *Knobs, group string) map[string]any {
	values := map[string]any{}
	for _, stream := range k.table(Params{}) {
		for _, row := range stream.rows {
			if row.group == group {
				values[row.name] = row.value()
			}
		}
	}
	return values
}

// TestKnobTable verifies that streams and names are unique, and that the table uses exactly the
// declared groups and production sets.
func TestKnobTable(t *testing.T) {
	t.Parallel()
	streams := map[uint64]bool{}
	names := map[string]bool{}
	groups := map[string]bool{}
	sets := map[string]bool{}
	for _, stream := range new(Knobs).table(Params{}) {
		require.NotContains(t, streams, stream.id)
		streams[stream.id] = true
		for _, row := range stream.rows {
			require.NotContains(t, names, row.name)
			names[row.name] = true
			groups[row.group] = true
			sets[row.set] = true
		}
	}
	require.ElementsMatch(t, append(Groups(), ""), slices.Collect(maps.Keys(groups)))
	require.ElementsMatch(t, append([]string{""}, productionSets...), slices.Collect(maps.Keys(sets)))
}

// TestGroupsAreIndependent verifies that -set fixes the knobs of a group, and does not change
// the knobs of other groups. Shrinking relies on both.
func TestGroupsAreIndependent(t *testing.T) {
	t.Parallel()
	for _, group := range Groups() {
		var simplest map[string]any
		for seed := range uint64(20) {
			cfg := Params{Clients: 8, Regions: 4, Faults: true, Defaults: []string{Random}}.with("scan", seed)
			cfg.Size = SizeSmall // real-size runs keep their production values
			drawn := Generate(cfg)
			if drawn.pdSplits {
				continue // PD takes over some of the sizes
			}
			cfg.Defaults = append(cfg.Defaults, group)
			k := Generate(cfg)
			if simplest == nil {
				simplest = knobValues(&k, group)
			}
			require.Equal(t, simplest, knobValues(&k, group), "seed %d", seed)
			for _, other := range slices.DeleteFunc(Groups(), func(g string) bool { return g == group }) {
				require.Equal(t, knobValues(&drawn, other), knobValues(&k, other), "%s, seed %d", group, seed)
			}
		}
	}
}
