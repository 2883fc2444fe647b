package store

import (
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/internal/kv/proto/metapb"
)

func TestRanges(t *testing.T) {
	t.Parallel()
	r := func(id uint64, start, end string) *metapb.Region {
		return &metapb.Region{Id: id, StartKey: []byte(start), EndKey: []byte(end)}
	}
	table := newRanges()
	table.set(r(1, "", ""))
	require.Panics(t, func() { table.set(r(2, "x", "y")) }, "region 1 covers all keys")

	table.set(r(1, "", "c"), r(2, "c", "m"), r(3, "m", ""))
	require.Nil(t, table.findOverlapping(2, []byte("c"), []byte("m")), "a region does not overlap itself")
	require.Equal(t, uint64(2), table.findOverlapping(9, []byte("d"), []byte("e")).GetId())
	require.Equal(t, uint64(1), table.findOverlapping(2, []byte("b"), []byte("m")).GetId())
	require.Equal(t, uint64(3), table.findOverlapping(2, []byte("c"), nil).GetId())

	before, after := table.surrounding([]byte("c"), []byte("m"))
	require.Equal(t, uint64(1), before.GetId())
	require.Equal(t, uint64(3), after.GetId())
	before, after = table.surrounding(nil, []byte("c"))
	require.Nil(t, before)
	require.Equal(t, uint64(2), after.GetId())
	_, after = table.surrounding([]byte("m"), nil)
	require.Nil(t, after)

	table.drop(2)
	table.set(r(3, "c", "")) // a region can extend into an unowned range
	before, _ = table.surrounding([]byte("c"), nil)
	require.Equal(t, uint64(1), before.GetId())
	table.drop(1)
	before, _ = table.surrounding([]byte("c"), nil)
	require.Nil(t, before)
}
