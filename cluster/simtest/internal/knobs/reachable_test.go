package knobs

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/cluster"
	"ordeal/cluster/daemon"
	"ordeal/pd/schedule"
	"ordeal/workloads"
)

// configure returns the configuration of a node that is given the tunables of c. It skips the check of
// their ranges, since runs use tiny sizes to reach rare states.
func configure(t *testing.T, c cluster.Config, role daemon.Role, args ...string) cluster.Config {
	s := daemonSettings(t, role, args...)
	s.Overrides = daemon.Overrides(daemon.Tunables(c, role))
	return s.ClusterConfig()
}

// TestEveryKnobIsASetting checks that whatever is simulated can be enabled: for each run, there are
// settings from which the daemons derive the run's configuration, field by field. A knob that varies a
// field that no setting reaches fails this test.
func TestEveryKnobIsASetting(t *testing.T) {
	t.Parallel()
	base := Params{Stores: 5, Replicas: 3, Clients: 8, Regions: 4, Faults: true, Defaults: []string{Random}}
	for seed := range uint64(30) {
		for _, w := range workloads.Defaults() {
			simulated := Generate(base.with(w, seed)).Config
			// Runs also have longer leases and shorter ticks, which are safe only if all stores
			// agree. A daemon cannot know that, and refuses them.
			simulated.Store.LeasePromise = productionLeasePromise
			simulated.Store.TickInterval = max(simulated.Store.TickInterval, 20*ms)
			capacity := fmt.Sprint("-capacity=", simulated.Store.CapacityBytes)
			configured := cluster.Config{
				Store: configure(t, simulated, daemon.RoleStore, capacity).Store,
				PD:    configure(t, simulated, daemon.RolePD).PD,
			}

			// This is not a setting: PD reads the clock.
			simulated.PD.ClockOrigin = 0
			simulated.PD.Stores = configured.PD.Stores // it is filled in from Store
			require.Equal(t, nodeFields(simulated), nodeFields(configured), "%v, seed %d", w, seed)
		}
	}
}

// TestOperatorsCanEnableEveryScheduler covers the schedulers that only faults and generated
// requests enable.
func TestOperatorsCanEnableEveryScheduler(t *testing.T) {
	t.Parallel()
	for _, s := range schedule.Schedulers() {
		name := s.Name
		if s.Check == nil && s.Schedule == nil {
			name += "-1" // a store
		}
		member := daemonSettings(t, daemon.RolePD, "-set", "pd.schedulers="+name)
		require.Equal(t, []string{name}, member.ClusterConfig().PD.Schedulers)
	}
}
