package workloads_test

import (
	"encoding/json"
	"fmt"
	"maps"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/cluster/simtest"
)

// TestBalance fills three stores with regions and lets three empty ones join while clients read and write, the
// PD crashes again and again, and other faults come now and then. In the end all six must have as many
// regions and leaders as each other, within 10 % of the mean or one; no region may have gone back to where it came from
// without a cause, and not many more peers may have moved than was necessary, which cluster/simtest/joining.go computes;
// besides all that every run is judged by. There is one run a seed; they take the workloads in turn, and 60 to 150
// regions.
//
//	go test ./workloads -nemesis=all -run=TestBalance -seeds=500
func TestBalance(t *testing.T) {
	for i := range uint64(driver.Seeds) {
		seed, names := driver.Seed+i, driver.Workloads()
		c := driver.ConfigFor(names[seed%uint64(len(names))], seed)
		c.Out, c.Options = filepath.Join(driver.Out, "balance", filepath.Base(c.Out)), maps.Clone(c.Options)
		regions := balanceRegionsMin + seed*balanceRegionsStep%(balanceRegionsMax-balanceRegionsMin+1)
		maps.Copy(c.Options, map[string]string{"stores": "6", "joining-stores": "3", "replicas": "3", "regions": fmt.Sprint(regions)})
		t.Run(fmt.Sprintf("seed=%d", seed), func(t *testing.T) {
			t.Parallel()
			var details simtest.Details
			require.NoError(t, json.Unmarshal(runOne(t, c).Details, &details))
			if b := details.Balance; b != nil {
				t.Logf("%d moves of at most %d (%d necessary, %d operators unfinished, %d changes by others), peers %v, leaders %v",
					b.Moves, b.Allowed, b.Necessary, b.Unfinished, b.Others, b.Peers, b.Leaders)
			}
		})
	}
}

// The regions of a run are spread over the range by its seed.
const balanceRegionsMin, balanceRegionsMax, balanceRegionsStep = 60, 150, 37
