package known

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/checker/report"
	"ordeal/world"
)

func TestLeaderChanged(t *testing.T) {
	t.Parallel()
	at := func(minutes time.Duration) world.Time { return world.Time(0).Add(minutes * time.Minute) }
	f := Circumstances{Leaders: []report.Leader{
		{Region: 1, Store: 1, From: at(1)},
		{Region: 2, Store: 2, From: at(1)},
		{Region: 1, Store: 0, From: at(3)},
		{Region: 1, Store: 1, From: at(3)},
		{Region: 1, Store: 0, From: at(5)},
		{Region: 1, Store: 4, From: at(5)},
	}}
	for seen, want := range map[time.Duration]bool{1: false, 4: false, 5: true, 6: true, 7: false} {
		f.Seen = at(seen)
		require.Equal(t, want, f.LeaderChanged(time.Minute), "at minute %d", seen)
	}
}
