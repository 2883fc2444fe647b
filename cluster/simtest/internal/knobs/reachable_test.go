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

// commandLine returns the flags that give a node of the role the tunables of c.
func commandLine(c cluster.Config, role daemon.Role) (args []string) {
	for name, value := range daemon.Tunables(c, role) {
		args = append(args, "-set", name+"="+value)
	}
	return args
}

// TestOperatorsCanReproduceEveryRun checks that whatever is simulated can be enabled: for each run,
// there are command lines from which the daemons derive the run's configuration, field by field. A
// knob that varies a field that no flag reaches fails this test.
func TestOperatorsCanReproduceEveryRun(t *testing.T) {
	t.Parallel()
	base := Params{Stores: 5, Replicas: 3, Clients: 8, Regions: 4, Faults: true, Defaults: []string{Random}}
	for seed := range uint64(30) {
		for _, w := range workloads.Defaults() {
			simulated := Generate(base.with(w, seed)).Config
			// Runs also have longer leases and shorter ticks, which are safe only if all stores
			// agree. A daemon cannot know that, and refuses them.
			simulated.Store.LeasePromise = productionLeasePromise
			simulated.Store.TickInterval = max(simulated.Store.TickInterval, 20*ms)
			storeArgs := commandLine(simulated, daemon.RoleStore)
			storeArgs = append(storeArgs, fmt.Sprint("-capacity=", simulated.Store.CapacityBytes))
			configured := cluster.Config{
				Store: daemonSettings(t, daemon.RoleStore, storeArgs...).ClusterConfig().Store,
				PD:    daemonSettings(t, daemon.RolePD, commandLine(simulated, daemon.RolePD)...).ClusterConfig().PD,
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
