package invariants

import (
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/internal/kv/event"
	"ordeal/internal/kv/proto/metapb"
)

// TestKeySpace covers the invariant that the latest versions of the regions cover the key space
// without gaps or overlaps.
func TestKeySpace(t *testing.T) {
	t.Parallel()
	r := func(id uint64, start, end string, version uint64) *metapb.Region {
		return regionAt(id, []byte(start), []byte(end), 1, version, nil)
	}
	for _, c := range []struct {
		name    string
		regions []*metapb.Region
		want    string
	}{
		{name: "one region", regions: []*metapb.Region{r(1, "", "", 1)}, want: ""},
		{
			name:    "three regions",
			regions: []*metapb.Region{r(3, "m", "", 2), r(1, "", "f", 2), r(2, "f", "m", 2)},
			want:    "",
		},
		{
			name:    "store has not applied the split",
			regions: []*metapb.Region{r(2, "", "m", 2), r(1, "m", "", 2), r(1, "", "", 1)},
			want:    "",
		},
		{name: "gap at the start", regions: []*metapb.Region{r(1, "b", "", 1)}, want: `no region covers ["", b)`},
		{
			name:    "gap in the middle",
			regions: []*metapb.Region{r(1, "", "b", 1), r(2, "c", "", 1)},
			want:    "no region covers [b, c)",
		},
		{name: "gap at the end", regions: []*metapb.Region{r(1, "", "b", 1)}, want: "no region covers [b, end)"},
		{name: "overlap", regions: []*metapb.Region{r(1, "", "c", 1), r(2, "b", "", 1)}, want: "overlap"},
		{
			name:    "overlap with an unbounded region",
			regions: []*metapb.Region{r(1, "", "", 1), r(2, "b", "c", 1)},
			want:    "overlap",
		},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			v := New(nil, &event.Bus{})
			event.Publish(&v.Split, event.Split{Store: 1, Parts: c.regions})
			if c.want == "" {
				require.Empty(t, v.Violations())
				return
			}
			require.Equal(t, 1, v.Count(), "%v", v.Violations())
			require.Equal(t, checkKeySpace.Title, v.Violations()[0].Check)
			require.Contains(t, v.Violations()[0].Message, c.want)
		})
	}
}
