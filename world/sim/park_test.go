package sim_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/world"
	"ordeal/world/sim"
)

// TestPark checks that Wake ends one Park, and does not affect a Sleep or a later Park.
func TestPark(t *testing.T) {
	t.Parallel()
	w := sim.New(sim.Config{Seed: 1})
	var ends []time.Duration
	w.Go(1, "parks", func(p world.Proc) {
		for _, at := range []time.Duration{1, 1, 3} {
			w.After(at, func() { w.Wake(p) })
		}
		for _, wait := range []func(time.Duration){w.Park, p.Sleep, w.Park} {
			wait(10)
			ends = append(ends, p.Now().Sub(0))
		}
	})
	w.Run(100)
	require.Equal(t, []time.Duration{1, 11, 21}, ends)
	require.NoError(t, w.Close())
}
