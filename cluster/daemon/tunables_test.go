package daemon

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/internal/kv/setting"
	"ordeal/internal/xslices"
	"ordeal/pd"
	"ordeal/system/store"
)

// otherValues returns values in the syntax of the given one, of which at least one should be valid.
func otherValues(value string) []string {
	if n, err := strconv.ParseUint(value, 10, 64); err == nil {
		return []string{fmt.Sprint(n + 1), fmt.Sprint(n - 1), "65536"}
	}
	if d, err := time.ParseDuration(value); err == nil {
		return []string{fmt.Sprint(d + time.Second), fmt.Sprint(2 * d)}
	}
	if b, err := strconv.ParseBool(value); err == nil {
		return []string{fmt.Sprint(!b)}
	}
	return []string{"0.5", "7", "scatter"}
}

// TestEveryTunableTakesEffect changes each tunable, and reads it from the configuration with which the
// node's actor is created, and from the output of -print-settings.
func TestEveryTunableTakesEffect(t *testing.T) {
	t.Parallel()
	for _, role := range []Role{RoleStore, RolePD} {
		plain, err := parseSettings(t, role, "", nil)
		require.NoError(t, err)
		for name, usual := range Tunables(plain.ClusterConfig(), role) {
			var s Settings
			value := xslices.Find(otherValues(usual), func(value string) bool {
				s, err = parseSettings(t, role, "", nil, "-set", name+"="+value)
				return err == nil
			})
			require.NoError(t, err, name)

			started := startingValues(t, s)
			require.Equal(t, value, started[name], name)
			var printed strings.Builder
			s.PrintTunables(&printed)
			require.Contains(t, printed.String(), name+"="+value+"\n")
			require.Empty(t, setting.Decode(printed.String()).Differing(started), "with %s", name)
		}
	}
}

// startingValues returns the configuration that the actor of a node with the given settings receives.
func startingValues(t *testing.T, s Settings) setting.Values {
	n, err := newNode(s)
	require.NoError(t, err)
	c := n.config().ForNode(n.id())
	if s.Role == RolePD {
		return pdTable.Of(&c.PD).Values()
	}
	return storeTable.Of(&c.Store).Values()
}

// TestReservedTunablesExist checks that a renamed field does not lose its protection.
func TestReservedTunablesExist(t *testing.T) {
	t.Parallel()
	fields := slices.Concat(storeTable.Of(&store.Config{}), pdTable.Of(&pd.Config{}))
	names := xslices.Map(fields, func(f setting.Field) string { return setting.OuterField(f.Name) })
	names = append(names, fields.Values().Names()...)
	for name := range setting.Reserved {
		require.Contains(t, names, name)
	}
}

func TestTunablePrecedence(t *testing.T) {
	t.Parallel()
	const file = `[set]
pd.id-batch = 1
pd.regions-per-tick = 10
pd.rules.location-labels = ["region", "zone"]
"store.region-split-bytes" = "256MiB"
`
	env := map[string]string{"ORDEAL_SET": "pd.id-batch=2 pd.regions-per-tick=20"}
	s, err := parseSettings(t, RolePD, file, env, "-set=pd.id-batch=3", "-set=pd.merging.region-bytes-max=100MiB")
	require.NoError(t, err)
	c := s.ClusterConfig().PD
	require.EqualValues(t, 3, c.IDBatch, "the command line overrides the environment")
	require.Equal(t, 20, c.RegionsPerTick, "the environment overrides the file")
	require.Equal(t, []string{"region", "zone"}, c.Rules.LocationLabels)
	require.EqualValues(t, 256<<20, s.ClusterConfig().Store.RegionSplitBytes)
}

func TestSnapshotRatesDoNotDependOnTheTick(t *testing.T) {
	t.Parallel()
	s, err := parseSettings(t, RoleStore, "", nil, "-set=store.tick-interval=50ms store.snapshot-busy-bytes-per-tick=7000")
	require.NoError(t, err)
	c := s.ClusterConfig().Store
	require.Equal(t, store.DefaultConfig().SnapshotBytesPerTick/2, c.SnapshotBytesPerTick)
	require.Equal(t, 7000, c.SnapshotBusyBytesPerTick, "unless they are set")
}

func TestInvalidTunables(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		role      Role
		set, want string
	}{
		{role: RoleStore, set: "store.election-tick=5", want: `unknown setting "store.election-tick" (did you mean`},
		{role: RoleStore, set: "store.lease-promise=900ms", want: "it is the same on all stores"},
		{role: RoleStore, set: "store.tick-interval=5ms", want: "on which the leases of other stores rely"},
		{role: RolePD, set: "pd.rules.merge-bytes=1", want: "use pd.merging.region-bytes-max"},
		{role: RolePD, set: "pd.replicas=8", want: "want 1 to 7"},
		{role: RoleStore, set: "store.txn=true", want: "store.txn cannot be changed here; use -api"},
		{role: RoleStore, set: "pd.id-batch=5", want: "has no effect on a store"},
		{role: RolePD, set: "store.election-ticks=20", want: "has no effect on PD"},
		{role: RoleStore, set: "store.hibernate-ticks=-1", want: "want an integer of 0 or more"},
		{role: RoleStore, set: "store.hibernate-ticks=10000000000000000000", want: "too large"},
		{role: RoleStore, set: "store.region-split-bytes=large", want: "want a number of bytes"},
		{role: RoleStore, set: "store.clock-drift=NaN", want: "want a number of 0 or more"},
		{role: RoleStore, set: "store.right-derive=maybe", want: "want true or false"},
		{role: RolePD, set: "pd.operator-timeout=15", want: "want a duration"},
		{
			role: RoleStore, set: "store.election-ticks=6 store.heartbeat-ticks=3",
			want: "store.election-ticks must be more than twice store.heartbeat-ticks",
		},
		{role: RolePD, set: "pd.rules.tolerance-percent=101", want: "pd.rules.tolerance-percent = 101: want 0 to 100"},
		{role: RolePD, set: "pd.schedulers=shuffle", want: `unknown name "shuffle"`},
	} {
		_, err := parseSettings(t, c.role, "", nil, "-set", c.set)
		require.ErrorContains(t, err, c.want)
	}
	require.NoError(t, Overrides{"store.election-ticks": "15", "pd.id-batch": "5"}.CheckAll())
	require.ErrorContains(t, Overrides{"pd.id-batch": "0"}.CheckAll(), "pd.id-batch = 0: want 1 to")

	large := Overrides{"pd.merging.region-bytes-max": "100MiB"}
	require.ErrorContains(t, large.CheckAll(), "half the size at which regions split")
	large["store.region-split-bytes"] = "256MiB"
	require.NoError(t, large.CheckAll())

	_, err := parseSettings(t, RolePD, "", nil, "-set=pd.store-down-after=1s")
	require.ErrorContains(t, err, "pd.store-down-after must be at least pd.store-disconnect-after")
	_, err = parseSettings(t, RoleStore, "", nil, "-advertise-clients", "no-port")
	require.ErrorContains(t, err, `advertise-clients: "no-port"`)
}
