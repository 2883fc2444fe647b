package store

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/internal/kv/event"
	"ordeal/internal/xslices"
)

// TestLoadSplit sends 20 requests per tick to a store that splits at 10, and checks the regions
// after ten windows.
func TestLoadSplit(t *testing.T) {
	t.Parallel()
	const ticks, perTick = 30, 20
	for _, c := range []struct {
		name    string
		options string
		// request returns the command for the i-th request.
		request func(i int) string
		// want holds the start keys of the regions.
		want []string
	}{
		{
			name:    "reads are halved once",
			request: func(i int) string { return fmt.Sprintf("get s1 k%d", i%10) },
			want:    []string{"", "k5"},
		},
		{
			name:    "writes are halved by load and not by keys",
			request: func(i int) string { return fmt.Sprintf("put s1 k%d v", max(i%10-4, 0)) },
			want:    []string{"", "k1"},
		},
		{
			name:    "a single hot key",
			request: func(i int) string { return fmt.Sprintf("get s1 k%d", max(i%20-17, 0)) },
			want:    []string{""},
		},
		{
			name:    "ascending keys",
			request: func(i int) string { return fmt.Sprintf("put s1 k%04d v", i) },
			want:    []string{""},
		},
		{
			name:    "too little load",
			options: "load=30",
			request: func(i int) string { return fmt.Sprintf("get s1 k%d", i%10) },
			want:    []string{""},
		},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			s := &script{t: t}
			s.do("cluster stores=1 " + c.options + " split-bytes=1000000 load=10 load-window=3")
			for i := range ticks * perTick {
				s.do(c.request(i))
				if i%perTick == perTick-1 {
					s.do("tick")
				}
			}
			startKey := func(p event.Peer) string { return string(p.Region.GetStartKey()) }
			require.Equal(t, c.want, xslices.Map(s.machine(1).node.Peers(), startKey))
		})
	}
}

// TestLoadSplitCountsFollowers checks that a write load is split only once while the parts share
// their stores, although each store then leads only one busy region.
func TestLoadSplitCountsFollowers(t *testing.T) {
	t.Parallel()
	s := &script{t: t}
	s.do("cluster stores=3 split-bytes=1000000 load=2 load-window=2", "split region=1 key=m",
		"transfer region=1 to=s2")
	for range 10 {
		s.do("put s2 a 1", "put s2 b 1", "put s2 c 1", "put s1 x 1", "put s1 y 1", "put s1 z 1", "tick")
	}
	require.Len(t, s.machine(1).node.Peers(), 2)
	for range 10 {
		s.do("put s2 a 1", "put s2 b 1", "put s2 c 1", "tick")
	}
	require.Len(t, s.machine(1).node.Peers(), 3)
}
