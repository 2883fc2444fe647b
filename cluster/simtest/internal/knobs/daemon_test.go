package knobs

import (
	"flag"
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/cluster"
	"ordeal/cluster/daemon"
	"ordeal/internal/testutil"
	"ordeal/pd"
	"ordeal/system/store"
	"ordeal/workloads"
)

// Seeds vary the settings, and an operator can deploy each such combination with -set, except for
// longer leases and shorter ticks, which are safe only if all stores agree. Some runs keep the
// defaults of a real node, with the exceptions below.

// Reasons that apply to several settings.
const (
	replacedInTime = "a run must replace the replicas of a lost store within its time limits, not after minutes"
	collectsInTime = "a run lasts seconds, so it would never collect garbage"
	measuredOnDisk = "a real store measures its disk when it starts"
)

// differentKnobs maps the knobs whose production values differ from the daemon's defaults to the
// reasons.
var differentKnobs = map[string]string{
	"scheduling.down": replacedInTime,
	"gc.life-time":    collectsInTime,
}

// differentFields is like differentKnobs, for the fields of the nodes' configurations.
var differentFields = map[string]string{
	"PD.Settings.StoreDownAfter": replacedInTime,
	"PD.Settings.GCLifeTime":     collectsInTime,
	"PD.ClockOrigin":             "a real node reads the clock when it starts",
	"PD.BootstrapDelay":          "a simulated PD has no handshakes to wait for",
	"Store.CapacityBytes":        measuredOnDisk,
	"Store.ReserveBytes":         measuredOnDisk,
}

// daemonSettings returns the settings of a node with the given command line.
func daemonSettings(t *testing.T, role daemon.Role, args ...string) *daemon.Settings {
	s := &daemon.Settings{}
	fs := flag.NewFlagSet(string(role), flag.ContinueOnError)
	s.Register(fs, role)
	require.NoError(t, fs.Parse(args))
	require.NoError(t, s.Complete(), "%q", args)
	return s
}

// daemonKnobs returns the knobs with the values that `ordeal store` and `ordeal pd` use if they are
// given no settings. Knobs that describe the environment or the clients are taken from base.
func daemonKnobs(t *testing.T, base Knobs) Knobs {
	member := daemonSettings(t, daemon.RolePD)
	base.Store = daemonSettings(t, daemon.RoleStore).ClusterConfig().Store
	base.PD = member.ClusterConfig().PD
	base.Replicas = member.ClusterConfig().Replicas
	base.merging = base.PD.Merging
	return base
}

// knobValues returns the value of each knob by name.
func (k Knobs) knobValues(cfg Params) map[string]string {
	values := map[string]string{}
	for _, stream := range k.table(cfg) {
		for _, row := range stream.rows {
			values[row.name] = fmt.Sprint(row.value())
		}
	}
	return values
}

// nodeFields returns the fields of the configurations of stores and PD. Both derive the
// configurations of their Raft groups from these. Package engine compares its own options.
func nodeFields(c cluster.Config) map[string]string {
	return testutil.Fields(struct {
		Store store.Config
		PD    pd.Config
	}{c.Store, c.PD})
}

// TestProductionKnobsAreDaemonDefaults checks that what ships is what is tested, knob by knob.
func TestProductionKnobsAreDaemonDefaults(t *testing.T) {
	t.Parallel()
	cfg := Params{Stores: 5, Replicas: 3, Clients: 8, Regions: 4}
	simulated := productionKnobs(cfg)
	shipped := daemonKnobs(t, simulated)
	require.Equal(t, shipped.Replicas, pd.DefaultConfig().Replicas)
	require.Empty(t, testutil.CompareSettings(shipped.knobValues(cfg), simulated.knobValues(cfg), differentKnobs))
}

// TestProductionRunsUseDaemonDefaults checks, field by field, the configuration of the runs in
// which all knobs have their production values. It also covers fields that have no knob, and the
// constraints between knobs.
func TestProductionRunsUseDaemonDefaults(t *testing.T) {
	t.Parallel()
	base := Params{
		Stores: 5, Replicas: 3, Clients: 8, Regions: 4, Faults: true, Defaults: []string{Random},
	}
	shipped := nodeFields(daemonKnobs(t, Knobs{}).Config)
	for seed := uint64(ProductionEvery - 1); seed < 10*ProductionEvery; seed += ProductionEvery {
		for _, w := range workloads.Defaults() {
			simulated := nodeFields(Generate(base.with(w, seed)).Config)
			require.Empty(t, testutil.CompareSettings(shipped, simulated, differentFields), "%v, seed %d", w, seed)
		}
	}
}
