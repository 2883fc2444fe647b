package journal

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/internal/kv/event"
	"ordeal/internal/nodelog"
	"ordeal/world"
)

// TestStrugglingStoreHasFewLines checks the log of a store whose 10,000 regions wake and campaign every
// 20 seconds, for two minutes.
func TestStrugglingStoreHasFewLines(t *testing.T) {
	t.Parallel()
	now := world.Time(0)
	var limiter Limiter
	lines, notices := map[string]int{}, 0
	stores, _ := listen(New(func() world.Time { return now }, func(l nodelog.Line) {
		if limiter.Admit(&l) {
			lines[l.Event]++
			notices += strings.Count(l.Text, "further lines of this event are omitted")
		}
	}))
	const rounds, woken = 6, "woken-by-store-timeout"
	for round := range uint64(rounds) {
		for region := range uint64(10_000) {
			event.Publish(&stores.Reached, event.Reached{Store: 1, State: woken, Region: region + 1})
			event.Publish(&stores.Campaigned, event.Campaigned{Store: 1, Region: region + 1, Term: round + 1})
		}
		event.Publish(&stores.Elected, event.Elected{Store: 1, Region: 1, Term: round + 1})
		now = now.Add(20 * time.Second)
	}
	require.Equal(t, map[string]int{woken: rounds * burstLinesMax, Campaigned: 2 * eventLinesMax, Elected: rounds}, lines)
	require.Equal(t, 2, notices)
}
