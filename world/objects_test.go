package world_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/world"
)

func TestSharesKeys(t *testing.T) {
	t.Parallel()
	keys := func(keys ...string) world.Objects { return world.Objects{Keys: keys} }
	between := func(start, end string) world.Objects {
		return world.Objects{Ranges: []world.KeyRange{{Start: start, End: end}}}
	}
	for _, c := range []struct {
		a, b world.Objects
		want bool
	}{
		{a: keys("a", "b"), b: keys("b"), want: true},
		{a: keys("a"), b: keys("b"), want: false},
		{a: keys("a"), b: between("a", "b"), want: true},
		{a: keys("b"), b: between("a", "b"), want: false},
		{a: keys("z"), b: between("a", ""), want: true},
		{a: between("", "c"), b: between("b", ""), want: true},
		{a: between("a", "b"), b: between("b", "c"), want: false},
		{a: between("", ""), b: world.Objects{}, want: false},
	} {
		require.Equal(t, c.want, c.a.SharesKeys(c.b), "%v and %v", c.a, c.b)
		require.Equal(t, c.want, c.b.SharesKeys(c.a), "%v and %v", c.b, c.a)
	}
}

func TestUnionsShareNoArray(t *testing.T) {
	t.Parallel()
	common := world.Objects{Regions: append(make([]uint64, 0, 4), 7)}
	first := common.Union(world.Objects{Regions: []uint64{8, 7}})
	second := common.Union(world.Objects{Regions: []uint64{9}})
	require.Equal(t, []uint64{7, 8}, first.Regions)
	require.Equal(t, []uint64{7, 9}, second.Regions)
}
