package simtest

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/cluster/simtest/internal/state"
	"ordeal/cluster/simtest/knobs"
	"ordeal/internal/event"
	"ordeal/world"
)

// TestHibernatingRegionReachesPD splits a region and lets both parts hibernate while PD is cut off.
// PD must have the new region soon after it is back, not only with the next report of a hibernating
// leader, which comes once a minute.
func TestHibernatingRegionReachesPD(t *testing.T) {
	r := newRun(Config{
		Workload: "register",
		Seed:     1,
		Stores:   3,
		Replicas: 3,
		Regions:  2,
		Clients:  1,
		Defaults: knobs.Groups(),
	})
	r.tune = func(k *knobs.Knobs) {
		k.Store.TickInterval = 100 * time.Millisecond
		k.Store.HibernateTicks = 2
		k.Store.HibernateReportTicks = 6000
	}
	defer r.Close()
	require.NoError(t, r.Prepare())
	require.NoError(t, r.start())
	pdNode := r.Cluster.PDs()[0]
	r.Observer.Stores.Proposed.On(func(event.Proposed) { // the split has obtained its IDs
		r.World.RunAfterStep(func() {
			for _, n := range r.Cluster.Stores() {
				r.Cluster.Cut(n, pdNode)
			}
		})
	})
	r.Do("split", time.Minute, func(p world.Proc) { require.NoError(t, r.Cluster.Split(p, []byte("k00/cut"))) })
	r.Poll(10*time.Second, state.ProgressStep, func() bool {
		hibernating, peers := r.Cluster.CountHibernating()
		return hibernating == peers
	})
	require.Len(t, r.Cluster.PD().Regions(), 2)
	r.Cluster.HealNetwork()
	r.Advance(5 * time.Second)
	require.Len(t, r.Cluster.PD().Regions(), 3)
}
