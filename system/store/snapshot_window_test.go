package store

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/internal/kv/proto/ordealpb"
	"ordeal/world"
)

func TestWindowFollowsTheLinkButNotTheLoad(t *testing.T) {
	t.Parallel()
	const ms = time.Millisecond
	for _, tc := range []struct {
		name string
		// roundTrip returns the time until a full window is acknowledged.
		roundTrip func(round, chunks int) time.Duration
		// low and high bound the final limit.
		low, high int
	}{
		{
			name:      "fast link",
			roundTrip: func(_, chunks int) time.Duration { return time.Duration(chunks) * ms },
			low:       16, high: 16,
		},
		{
			name:      "long link",
			roundTrip: func(_, _ int) time.Duration { return 150 * ms },
			low:       16, high: 16,
		},
		{
			name:      "slow link",
			roundTrip: func(_, chunks int) time.Duration { return time.Duration(chunks) * 100 * ms },
			low:       1, high: 3,
		},
		{
			name: "link that slows down",
			roundTrip: func(round, chunks int) time.Duration {
				return time.Duration(chunks) * time.Duration(1+100*min(round/20, 1)) * ms
			},
			low: 1, high: 3,
		},
		{
			name:      "busy receiver",
			roundTrip: func(round, _ int) time.Duration { return time.Duration(40+120*(round%3)) * ms },
			low:       16, high: 16,
		},
	} {
		t.Run(tc.name, func(t *testing.T) {
			t.Parallel()
			cfg := DefaultConfig()
			var now world.Time
			w := newSendWindow(now, &cfg)
			for round := range 100 {
				for w.available() > 0 {
					w.add(&ordealpb.SnapshotChunk{}, now)
				}
				now = now.Add(tc.roundTrip(round, len(w.chunks)))
				require.True(t, w.advance(w.sent(), now, &cfg))
			}
			require.GreaterOrEqual(t, w.limit, tc.low)
			require.LessOrEqual(t, w.limit, tc.high)
		})
	}
}
