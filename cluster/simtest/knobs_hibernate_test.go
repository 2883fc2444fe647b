package simtest

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/system/store"
)

// TestOversleepMax: the limit allows for late duplicates, and for nothing more where there are none.
func TestOversleepMax(t *testing.T) {
	t.Parallel()
	k := productionKnobs(Config{})
	election := time.Duration(store.DefaultConfig().ElectionTicks) * k.Store.TickInterval
	require.Equal(t, 2*election+oversleepSlack, k.wakeUpMax())
	k.net.Late = election / 2
	require.Equal(t, 2*election+oversleepSlack, k.wakeUpMax())
	k.net.Late = 4 * time.Second
	require.Equal(t, election+4*time.Second+oversleepSlack, k.wakeUpMax())
}
