package machines

import (
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/harness/known"
	"ordeal/harness/runs"
	"ordeal/nemesis/target"
	"ordeal/servers"
	"ordeal/servers/internal/tuning"
	"ordeal/world"
)

// changeTime is the time of all changes in a stoppedSystem.
const changeTime world.Time = 10

// stoppedSystem returns a system with the settings, whose two nodes are down.
func stoppedSystem(t *testing.T, settings servers.Settings) *Cluster {
	return prepare(t, Config{Nodes: 2, Settings: settings}, stoppedAt(changeTime))
}

// cipherSettings returns settings in which only the cipher can change, and only from its default to aes.
func cipherSettings() servers.Settings {
	return servers.Settings{Args: []string{"-v"}, Tunables: []servers.Tunable{
		{Name: "cipher", Choices: []string{servers.Default}, Flag: "--cipher", Changeable: true, ChangeTo: []string{"aes"}},
		{Name: "size", Choices: []string{"1"}, Flag: "--size"},
	}}
}

func TestChangedSettingReachesOnlyItsNode(t *testing.T) {
	t.Parallel()
	s := stoppedSystem(t, cipherSettings())
	want := []target.SettingChange{{Node: 1, Name: "cipher", From: servers.Default, To: "aes"}}
	require.Equal(t, want, reconfigurations{s}.Reconfigure([]world.NodeID{1}, 0))

	nextArgs := func(m *Machine) []string { return withChangedSettings(m.Node, m.state.SettingChanges()).Settings.Args }
	changed := s.nodes[0].Node
	require.Equal(t, []string{"--cipher=aes", "--size=1", "-v"}, nextArgs(s.nodes[0]))
	require.Equal(t, []string{"--size=1", "-v"}, nextArgs(s.nodes[1]))
	require.Equal(t, servers.Default, changed.Settings.Values["cipher"], "adapters read this map without a lock")
	current, _ := changed.Setting("cipher")
	previous, _ := changed.PreviousSetting("cipher")
	require.Equal(t, []string{servers.Default, "aes"}, []string{previous, current})

	rule := known.Rule{Setting: map[string]known.List{"cipher": {"aes"}}}
	for _, seen := range []world.Time{changeTime - 1, changeTime} {
		o := known.Circumstances{Seen: seen}
		s.Reporter.AddCircumstances(&o)
		require.Equal(t, seen == changeTime, rule.Matches(o))
	}
}

func TestSettingChangesAgainOnlyAfterServing(t *testing.T) {
	t.Parallel()
	s := stoppedSystem(t, servers.Settings{Tunables: []servers.Tunable{{Name: "key", Choices: []string{"1..1000"}, Changeable: true}}})
	r := reconfigurations{s}
	first := r.Reconfigure([]world.NodeID{1}, 1)
	require.Len(t, first, 1)
	require.Empty(t, r.Reconfigure([]world.NodeID{1}, 2))
	s.nodes[0].reconfigured.Store(false) // as in CheckServing
	require.Equal(t, first[0].To, r.Reconfigure([]world.NodeID{1}, 2)[0].From)
}

func TestSharedSettingChangesOnAllNodesOrNone(t *testing.T) {
	t.Parallel()
	shared := servers.Tunable{Name: "shards", Choices: []string{"1..1000"}, Changeable: true, ChangeTogether: true}
	r := reconfigurations{stoppedSystem(t, servers.Settings{Tunables: []servers.Tunable{shared}})}
	require.Empty(t, r.Reconfigure([]world.NodeID{1}, 1))
	changes := r.Reconfigure([]world.NodeID{1, 2}, 1)
	require.Len(t, changes, 2)
	require.Equal(t, changes[0].To, changes[1].To)
}

// TestOnlyPinsPreventChanges checks that -set fixes a setting, whereas a case prescribes only its first value.
func TestOnlyPinsPreventChanges(t *testing.T) {
	t.Parallel()
	changes := func(s servers.Settings) []target.SettingChange {
		return reconfigurations{stoppedSystem(t, s)}.Reconfigure([]world.NodeID{1}, 0)
	}
	prescribed := runs.Config{Settings: map[string]string{"cipher": "chacha"}}
	pinned := runs.Config{Options: map[string]string{tuning.Option: "cipher=chacha"}}
	require.Equal(t, "cipher from chacha to aes", changes(tuning.PinnedFor(cipherSettings(), prescribed))[0].String())
	require.Empty(t, changes(tuning.PinnedFor(cipherSettings(), pinned)))
	for _, pin := range []string{servers.Default, "cipher=chacha"} {
		s := cipherSettings()
		require.NoError(t, tuning.ApplyPins(s.Tunables, []string{pin}))
		require.Empty(t, changes(s), pin)
	}
}
