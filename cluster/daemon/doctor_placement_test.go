package daemon

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// TestDiagnosePlacement changes a healthy cluster, whose stores 1 to 4 are in the zones a, b, c and
// a, in ways that are problems and in similar ways that are not.
func TestDiagnosePlacement(t *testing.T) {
	t.Parallel()
	now := time.Unix(1000, 0)
	share := func(v *View) { v.Regions[0].Voters = []uint64{1, 2, 4} }
	ended := func(outcome string, ago time.Duration) OperatorView {
		return OperatorView{Region: 7, Kind: "replica", Outcome: outcome, Ended: now.Add(-ago)}
	}
	for name, c := range map[string]struct {
		change func(*View)
		want   string
	}{
		"healthy":     {change: func(*View) {}},
		"shared zone": {change: share, want: "stores 1 and 4 are both in zone=a, and store 3 in zone=c has no replica"},
		"lost zone":   {change: func(v *View) { share(v); v.Stores[2].Alive = false }},
		"full zone":   {change: func(v *View) { share(v); v.Stores[2].LowSpace = true }},
		"two zones":   {change: func(v *View) { v.Stores[2].Labels["zone"] = "b" }},
		"moving":      {change: func(v *View) { v.Regions[0].Voters = []uint64{1, 2, 3, 4} }},
		"shared host": {
			change: func(v *View) {
				for i, host := range []string{"h1", "h1", "h2", "h3"} {
					v.Stores[i].Labels = map[string]string{"host": host}
				}
			},
			want: "replicas share a host",
		},
		"missing label":  {change: func(v *View) { v.Stores[3].Labels = nil }, want: "Store 4 has no zone label"},
		"about to split": {change: func(v *View) { v.Regions[0].Size = 1400 }},
		"oversized": {
			change: func(v *View) { v.Regions[0].Size = 2048 },
			want:   "Region 7 has 2.0 KiB, but regions should split at 1000 B",
		},
		"oversized without splits": {
			change: func(v *View) { v.Regions[0].Leader = 2; v.Regions[0].Size = 1 << 30 },
			want:   "should split at 96 MiB",
		},
		"slow move": {change: func(v *View) { v.Operators = []OperatorView{{Region: 7, Stalled: time.Second}} }},
		"stuck move": {
			change: func(v *View) { v.Operators = []OperatorView{{Region: 7, Stalled: 12 * time.Second}} },
			want:   "no progress for 12s",
		},
		"expired move": {
			change: func(v *View) { v.Ended = []OperatorView{ended("expired", time.Second)} },
			want:   "1 region (7): a move makes no progress",
		},
		"expired long ago": {change: func(v *View) { v.Ended = []OperatorView{ended("expired", time.Hour)} }},
		"repeated move": {
			change: func(v *View) { v.Ended = []OperatorView{ended("finished", 0), ended("expired", time.Second)} },
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			v := &View{
				Replicas:       3,
				LocationLabels: []string{"zone", "host"},
				Regions:        []RegionView{{ID: 7, Leader: 1, Voters: []uint64{1, 2, 3}}},
			}
			for i, zone := range []string{"a", "b", "c", "a"} {
				labels := map[string]string{"zone": zone}
				v.Stores = append(v.Stores, StoreView{ID: uint64(i + 1), State: "up", Alive: true, Labels: labels})
			}
			c.change(v)
			found := diagnosePlacement(v, findings{now: now, splitBytes: map[uint64]uint64{1: 1000, 2: 0}})
			if c.want == "" {
				require.Empty(t, found)
				return
			}
			require.Len(t, found, 1)
			require.Contains(t, found[0], c.want)
		})
	}
}
