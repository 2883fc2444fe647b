package report

import (
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/checker"
	"ordeal/world"
)

// regionHistory returns the ranges of a run in which region 2 is merged into region 4 at 2 s, and
// region 9 is split from it at 4 s. Region 5 has other keys, and the only replica on s5.
func regionHistory() []Range {
	ranged := func(id uint64, start, end string, from, to world.Time, stores ...world.NodeID) Range {
		return Range{Region: id, Start: []byte(start), End: []byte(end), From: from, To: to, Stores: stores}
	}
	return []Range{
		ranged(4, "", "h", 0, 2*second, 1, 2, 3),
		ranged(2, "h", "p", 0, 2*second, 1, 2, 4),
		ranged(5, "p", "", 0, Open, 1, 2, 5),
		ranged(4, "", "p", 2*second, 4*second, 1, 2, 3),
		ranged(4, "", "j", 4*second, Open, 1, 2, 3),
		ranged(9, "j", "p", 4*second, Open, 1, 2, 3),
	}
}

func TestFocus(t *testing.T) {
	t.Parallel()
	key := func(key string) world.Objects { return world.Objects{Keys: []string{key}} }
	region := func(id uint64) world.Objects { return world.Objects{Regions: []uint64{id}} }
	node := func(id world.NodeID) world.Objects { return world.Objects{Nodes: []world.NodeID{id}} }
	for name, c := range map[string]struct {
		failed world.Objects
		other  world.Objects
		at     world.Time
		want   Relevance
	}{
		"the key":                        {failed: key("k"), other: key("k"), want: Direct},
		"another key of its region":      {failed: key("k"), other: key("l"), want: Unrelated},
		"a key of the region":            {failed: region(9), other: key("l"), want: Direct},
		"the region of the key":          {failed: key("k"), other: region(9), at: 5 * second, want: Direct},
		"the parent":                     {failed: key("k"), other: region(4), at: 3 * second, want: Direct},
		"the parent after the split":     {failed: key("k"), other: region(4), at: 5 * second, want: Unrelated},
		"the source of a merge":          {failed: region(9), other: region(2), at: second, want: Direct},
		"another region":                 {failed: region(9), other: region(5), want: Unrelated},
		"the failed node":                {failed: node(5), other: node(5), want: Direct},
		"a store of an ancestor":         {failed: key("k"), other: node(4), want: Indirect},
		"a store of another region":      {failed: key("k"), other: node(5), want: Unrelated},
		"a node that is no store":        {failed: key("k"), other: node(100), want: Indirect},
		"unknown objects":                {failed: key("k"), want: Indirect},
		"a region, if a node has failed": {failed: node(1), other: region(5), want: Indirect},
		"a key, if nothing is known":     {other: key("k"), want: Indirect},
	} {
		f := NewFocus(&checker.Violation{At: 6 * second, Concerns: c.failed}, regionHistory())
		require.Equal(t, c.want, f.Rate(c.other, c.at, c.at), name)
	}
}
