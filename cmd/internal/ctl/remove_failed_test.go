package ctl

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/system/recovery"
)

func TestAdjacentRangesShareALine(t *testing.T) {
	t.Parallel()
	var out strings.Builder
	inv := &invocation{Options: Options{Out: &out}}
	inv.printRanges("Ranges:", []recovery.Range{
		{End: []byte("b"), Store: 4, SourceRegion: 1},
		{Start: []byte("b"), End: []byte("c"), Store: 3, SourceRegion: 2},
		{Start: []byte("c"), End: []byte("d"), Store: 4, SourceRegion: 3},
		{Start: []byte("e"), End: []byte("f"), Store: 4, SourceRegion: 4},
		{Start: []byte("f"), Store: 4, SourceRegion: 5, CorruptOn: []uint64{3}},
	})
	require.Equal(t, `Ranges:
  from the beginning to d: served by the replicas of 3 regions (stores: 3, 4)
  from e to f: served by the replica of region 4 on store 4
  from f to the end: served by the replica of region 5 on store 4; corrupt replicas are deleted (stores: 3)
`, out.String())
}
