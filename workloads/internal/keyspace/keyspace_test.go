package keyspace

import (
	"bytes"
	"cmp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// TestKeysAreSpread checks that each workload's keys are spread evenly over the regions,
// for few and for many regions.
func TestKeysAreSpread(t *testing.T) {
	t.Parallel()
	const clients = 6
	for _, regions := range []int{4, 10_000} {
		g := GridFor(regions)
		keys := map[string][]string{}
		for slot := range 16 {
			for generation := range 50 {
				keys["register"] = append(keys["register"], g.HotKey("/r", slot, 16, generation))
			}
		}
		for n := range 4000 {
			keys["churn"] = append(keys["churn"], g.ChurnKey(n%clients, n/clients*5))
			keys["visits"] = append(keys["visits"], g.ColdKey(n*int(g)/4000))
		}
		borders := splitKeys(regions)
		for name, all := range keys {
			quarters, met := make([]int, 4), map[int]bool{}
			for _, k := range all {
				require.True(t, strings.HasPrefix(k, "k"))
				at, _ := slices.BinarySearchFunc(borders, k, func(b []byte, k string) int {
					// a key at a boundary belongs to the region after it
					return cmp.Or(strings.Compare(string(b), k), -1)
				})
				quarters[at*4/regions]++
				met[at] = true
			}
			for _, n := range quarters {
				require.Greater(t, n, len(all)/10, "%d regions, %s: %v", regions, name, quarters)
			}
			require.GreaterOrEqual(t, len(met), min(regions, len(all)*3/10),
				"%d regions, %s: %d regions used", regions, name, len(met))
		}
	}
}

// TestSplitKeys checks that the boundaries increase, and that the bucket before each belongs to the
// preceding region.
func TestSplitKeys(t *testing.T) {
	t.Parallel()
	for _, n := range []int{1, 2, 3, 16, 100, 256, 257, 10_000, RegionsMax} {
		borders := splitKeys(n)
		require.Len(t, borders, n-1)
		require.True(t, slices.IsSortedFunc(borders, bytes.Compare))
		require.Len(t, slices.CompactFunc(borders, bytes.Equal), n-1)
		for _, w := range Windows(n) {
			before, after := w.Key(0, "x"), w.Key(1, "x")
			require.Less(t, before, after)
			if n > 1 {
				border, found := slices.BinarySearchFunc(borders, []byte(w.Grid.Key(w.Bucket, "")), bytes.Compare)
				require.True(t, found)
				require.True(t, border == 0 || string(borders[border-1]) <= before)
			}
		}
	}
	require.Panics(t, func() { splitKeys(0) })
	require.Panics(t, func() { splitKeys(RegionsMax + 1) })
}

// splitKeys returns the boundaries of n regions.
func splitKeys(n int) (keys [][]byte) {
	for _, bucket := range Boundaries(n) {
		keys = append(keys, []byte(GridFor(n).Key(bucket, "")))
	}
	return keys
}
