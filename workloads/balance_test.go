package workloads_test

import (
	"encoding/json"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/cluster/simtest"
	"ordeal/cluster/simtest/runner"
	"ordeal/internal/testutil"
	"ordeal/workloads"
)

// TestBalance fills three stores with regions and adds three empty ones while clients read and
// write, PD crashes repeatedly, and other faults occur occasionally. In addition to the checks of
// every run, it requires that:
//
//   - all six stores end with equal numbers of regions and leaders, within 10% of the mean or 1;
//   - no region moves back to its previous store without cause;
//   - the number of moved peers is close to the minimum that cluster/simtest/internal/checks/joining.go computes.
//
// There is one run per odd seed. The runs cycle through the workloads and use 60 to 150 regions.
//
//	go test -tags=slow ./workloads -nemesis=all -run=TestBalance -seeds=500
func TestBalance(t *testing.T) {
	testutil.OnlySlow(t)
	store := storeTests.Open(t, runner.Scenario{})
	names := slices.DeleteFunc(store.Workloads(), func(name string) bool { return name == workloads.PD })
	require.NotEmpty(t, names, "the workload pd has no cluster to balance")
	for i := range uint64(store.Seeds) {
		seed := (store.Seed | 1) + 2*i // stores join only for odd seeds
		c := store.ConfigFor(names[seed/2%uint64(len(names))], seed)
		c.Out, c.Options = filepath.Join(store.Out, "balance", filepath.Base(c.Out)), maps.Clone(c.Options)
		regions := balanceRegionsMin + seed*balanceRegionsStep%(balanceRegionsMax-balanceRegionsMin+1)
		maps.Copy(c.Options, map[string]string{
			"nodes":    "6",
			"replicas": "3",
			"regions":  fmt.Sprint(regions),
		})
		t.Run(fmt.Sprintf("seed=%d", seed), func(t *testing.T) {
			t.Parallel()
			var details simtest.Details
			require.NoError(t, json.Unmarshal(runOne(t, store.Searcher, c).Details, &details))
			if b := details.Balance; b != nil {
				t.Logf("%d moves of at most %d (%d necessary, %d operators unfinished, %d changes by others), "+
					"peers %v, leaders %v",
					b.Moves, b.Allowed, b.Necessary, b.Unfinished, b.Others, b.Peers, b.Leaders)
			}
		})
	}
}

// The seed selects a run's number of regions from this range.
const balanceRegionsMin, balanceRegionsMax, balanceRegionsStep = 60, 150, 37
