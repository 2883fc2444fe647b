package schedule_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/pd/core"
	"ordeal/pd/schedule"
)

func TestOnlyALastingShortageIsRelieved(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		from, to core.BusyPercents
		state    core.StoreState
		want     bool
	}{
		"one store is short":        {from: core.BusyPercents{80, 100, 90}, to: core.BusyPercents{59, 0, 20}, want: true},
		"the load has just begun":   {from: core.BusyPercents{100, 100, 0}},
		"both share a busy machine": {from: core.BusyPercents{95, 95, 95}, to: core.BusyPercents{95, 95, 95}},
		"the other was just busy":   {from: core.BusyPercents{95, 95, 95}, to: core.BusyPercents{0, 0, 60}},
		"the other is disconnected": {from: core.BusyPercents{95, 95, 95}, state: core.StoreDisconnected},
	} {
		from, to := &core.StoreInfo{Busy: c.from}, &core.StoreInfo{Busy: c.to, State: c.state}
		require.Equal(t, c.want, schedule.BusyLimit(80).CanRelieve(from, to), name)
		require.True(t, schedule.BusyLimit(0).CanRelieve(from, to), name)
	}
}
