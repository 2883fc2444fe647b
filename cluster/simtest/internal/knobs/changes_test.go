package knobs

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/cluster"
	"ordeal/nemesis/target"
)

// TestChangesAreValid checks that every changeable knob and label changes, and that no sequence of
// changes yields a configuration that a node would refuse.
func TestChangesAreValid(t *testing.T) {
	t.Parallel()
	changed := map[string]bool{}
	for seed := range uint64(40) {
		params := Params{
			Workload: "register", Seed: seed, Stores: 5, Replicas: 3, Regions: 4, Clients: 8,
			Defaults: []string{Random}, Size: SizeSmall,
		}
		cfg := Generate(params).ClusterConfig(params)
		for pick := range uint64(4) {
			pick += seed << 8
			for _, c := range slices.Concat(cfg.Changes(1, pick), cfg.Changes(cluster.PDNode, pick)) {
				from, to := c.Apply(&cfg)
				changed[c.Name] = changed[c.Name] || from != to
			}
			require.NoError(t, cfg.ValidateStore(1))
			require.NoError(t, cfg.ValidatePD(cfg.PDIDs()[0]))
		}
	}
	labels := []string{"address", zoneLabel, rackLabel}
	for _, name := range slices.Concat(changeableKnobs[target.RoleStore], changeableKnobs[target.RolePD], labels) {
		require.True(t, changed[name], name)
	}
}
