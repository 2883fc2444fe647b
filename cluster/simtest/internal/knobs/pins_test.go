package knobs

import (
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/cluster"
	"ordeal/internal/kv/setting"
	"ordeal/workloads"
	"ordeal/world"
)

// TestPinsHoldInEveryRun also has pins that some generated values do not fit.
func TestPinsHoldInEveryRun(t *testing.T) {
	t.Parallel()
	for _, pins := range []setting.Values{
		{"store.quorum-reads": "false", "store.snapshot-chunk-bytes": "100", "pd.log-entries-max": "9"},
		{"store.append.message-bytes": "65536", "store.tick-interval": "30ms"},
		{"store.region-split-bytes": "32768", "pd.schedulers": "scatter", "pd.store-disconnect-after": "8s"},
	} {
		for seed := range uint64(8) {
			cfg := Params{Stores: 5, Replicas: 3, Clients: 8, Regions: 4, Faults: true, Defaults: []string{Random}, Pins: pins}
			cfg = cfg.with(workloads.Defaults()[seed%5], seed)
			if seed == 0 {
				cfg.Defaults = Groups()
			}
			require.NoError(t, CheckPins(cfg))
			k := Generate(cfg)
			for _, node := range []world.NodeID{1, cluster.PDNode} {
				for _, change := range k.changes(cfg, node, seed) {
					change.Apply(&k.Config)
				}
				require.NoError(t, k.validate(), "seed %d", seed)
				require.Empty(t, k.settings().Values().Differing(pins), "seed %d", seed)
			}
		}
	}
}

func TestPinLeavesUnrelatedKnobsAlone(t *testing.T) {
	t.Parallel()
	cfg := Params{Workload: "scan", Seed: 3, Stores: 5, Replicas: 3, Clients: 8, Regions: 4, Defaults: []string{Random}}
	want := Generate(cfg)
	want.Store.RightDerive = true
	cfg.Pins = setting.Values{"store.right-derive": "true"}
	require.Equal(t, want.knobValues(cfg), Generate(cfg).knobValues(cfg))
}
