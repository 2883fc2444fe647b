package knobs

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/system/store"
)

// TestWakeUpMax checks that the wake-up limit is extended only as far as late duplicates
// require.
func TestWakeUpMax(t *testing.T) {
	t.Parallel()
	k := productionKnobs(Params{})
	election := time.Duration(store.DefaultConfig().ElectionTicks) * k.Store.TickInterval
	require.Equal(t, 2*election+wakeUpSlack, k.WakeUpMax())
	k.Late = election / 2
	require.Equal(t, 2*election+wakeUpSlack, k.WakeUpMax())
	k.Late = 4 * time.Second
	require.Equal(t, election+4*time.Second+wakeUpSlack, k.WakeUpMax())
}
