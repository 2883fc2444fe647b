package knobs

import (
	"flag"
	"fmt"
	"maps"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/cluster"
	"ordeal/cluster/daemon"
	"ordeal/internal/testutil"
	"ordeal/pd"
	"ordeal/system/store"
	"ordeal/workloads"
)

// differentDefaults returns the knobs and the fields whose production values may differ from the
// daemon's defaults, with the reasons.
func differentDefaults(t *testing.T) (knobs, fields map[string]string) {
	knobs = testutil.Differences(t, "../../../..", "Defaults")
	fields = maps.Clone(knobs)
	maps.DeleteFunc(knobs, func(name, _ string) bool { return name != strings.ToLower(name) })
	maps.DeleteFunc(fields, func(name, _ string) bool { return knobs[name] != "" })
	return knobs, fields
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
	differentKnobs, _ := differentDefaults(t)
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
	_, differentFields := differentDefaults(t)
	shipped := nodeFields(daemonKnobs(t, Knobs{}).Config)
	for seed := uint64(ProductionEvery - 1); seed < 10*ProductionEvery; seed += ProductionEvery {
		for _, w := range workloads.Defaults() {
			simulated := nodeFields(Generate(base.with(w, seed)).Config)
			require.Empty(t, testutil.CompareSettings(shipped, simulated, differentFields), "%v, seed %d", w, seed)
		}
	}
}
