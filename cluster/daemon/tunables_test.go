package daemon

import (
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/cluster"
	"ordeal/pd"
)

// TestEveryTunableCanBeChanged parses two different values for each field of the configurations,
// including those that no simulation varies yet.
func TestEveryTunableCanBeChanged(t *testing.T) {
	t.Parallel()
	for _, role := range []Role{Store, RolePD} {
		var c cluster.Config
		for _, field := range tunablesOf(&c, role) {
			values := []string{"1", "2"}
			switch {
			case field.field.Type() == reflect.TypeFor[time.Duration]():
				values = []string{"1s", "2s"}
			case field.field.Kind() == reflect.Bool:
				values = []string{"true", "false"}
			}
			for _, value := range values {
				require.NoError(t, Overrides{field.name: value}.apply(&c, role))
				require.Equal(t, value, Tunables(c, role)[field.name], field.name)
			}
		}
	}
}

// TestReservedTunablesExist checks that a renamed field does not lose its protection.
func TestReservedTunablesExist(t *testing.T) {
	t.Parallel()
	var names []string
	for _, config := range []string{"Store", "PD"} {
		declared, _ := reflect.TypeFor[cluster.Config]().FieldByName(config)
		for field := range declared.Type.Fields() {
			names = append(names, strings.ToLower(config)+"."+kebabCase(field.Name))
		}
	}
	for name := range reservedTunables {
		require.Contains(t, names, name)
	}
}

func TestTunablePrecedence(t *testing.T) {
	t.Parallel()
	const file = `moves-per-store = 5
[set]
pd.id-batch = 1
pd.regions-per-tick = 1
pd.operators-per-store-max = 1
pd.rules.location-labels = ["region", "zone"]
"store.region-split-bytes" = "256MiB"
`
	env := map[string]string{"ORDEAL_SET": "pd.id-batch=2 pd.regions-per-tick=2"}
	s, err := parseSettings(t, RolePD, file, env, "-set=pd.id-batch=3", "-max-merge-region-size=100MiB")
	require.NoError(t, err)
	c := s.ClusterConfig().PD
	require.EqualValues(t, 3, c.IDBatch, "the command line overrides the environment")
	require.Equal(t, 2, c.RegionsPerTick, "the environment overrides the file")
	require.Equal(t, 1, c.OperatorsPerStoreMax, "a tunable overrides a flag")
	require.Equal(t, []string{"region", "zone"}, c.Rules.LocationLabels)
	require.EqualValues(t, 256<<20, c.Merging.SplitBytes)
}

func TestInvalidTunables(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		role      Role
		set, want string
	}{
		{role: Store, set: "store.election-tick=5", want: `unknown setting "store.election-tick"`},
		{role: Store, set: "store.txn=true", want: "store.txn cannot be changed here; use -api"},
		{role: Store, set: "pd.id-batch=5", want: "has no effect on a store"},
		{role: RolePD, set: "store.election-ticks=20", want: "has no effect on PD"},
		{role: Store, set: "store.hibernate-ticks=-1", want: "want an integer of 0 or more"},
		{role: Store, set: "store.hibernate-ticks=10000000000000000000", want: "too large"},
		{role: Store, set: "store.region-split-bytes=large", want: "want a number of bytes"},
		{role: Store, set: "store.clock-drift=NaN", want: "want a number of 0 or more"},
		{role: Store, set: "store.right-derive=maybe", want: "want true or false"},
		{role: RolePD, set: "pd.operator-timeout=15", want: "want a duration"},
		{
			role: Store, set: "store.election-ticks=3",
			want: "store.election-ticks must be more than twice store.heartbeat-ticks",
		},
		{role: RolePD, set: "pd.rules.tolerance-percent=101", want: "pd.rules.tolerance-percent must be between"},
		{role: RolePD, set: "pd.schedulers=shuffle", want: `unknown name "shuffle"`},
	} {
		_, err := parseSettings(t, c.role, "", nil, "-set", c.set)
		require.ErrorContains(t, err, c.want)
	}
	require.NoError(t, Overrides{"store.election-ticks": "15", "pd.id-batch": "5"}.CheckAll(defaultTick, pd.Merging{}))
	require.ErrorContains(t, Overrides{"pd.id-batch": "0"}.CheckAll(defaultTick, pd.Merging{}), "pd.id-batch must be positive")

	large := pd.Merging{RegionBytesMax: 100 << 20}
	require.ErrorContains(t, Overrides{}.CheckAll(defaultTick, large), "half the size at which regions split")
	require.NoError(t, Overrides{"store.region-split-bytes": "256MiB"}.CheckAll(defaultTick, large))

	_, err := parseSettings(t, Store, "", nil, "-advertise-clients", "no-port")
	require.ErrorContains(t, err, `advertise-clients: "no-port"`)
}
