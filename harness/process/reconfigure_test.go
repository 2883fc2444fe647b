package process

import (
	"path/filepath"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/harness"
	"ordeal/internal/nodelog"
	"ordeal/nemesis"
	"ordeal/world"
)

// changeTime is the time of all changes in a stoppedSystem.
const changeTime world.Time = 10

// stoppedSystem returns a system with the settings, whose two nodes are down.
func stoppedSystem(t *testing.T, settings Settings) *System {
	s := &System{cfg: Config{Nodes: 2, Settings: settings}, settings: settings.choose(1, "")}
	for _, n := range s.planNodes("/") {
		w, err := nodelog.Create(filepath.Join(t.TempDir(), n.Name), logLinesMax)
		require.NoError(t, err)
		t.Cleanup(func() { require.NoError(t, w.Close()) })
		n.changes = new(atomic.Pointer[[]settingChange])
		m := &machine{Node: n, log: &nodeLog{Writer: w, now: func() world.Time { return changeTime }}}
		s.nodes = append(s.nodes, m)
	}
	return s
}

// cipherSettings returns settings in which only the cipher can change, and only from its default to aes.
func cipherSettings() Settings {
	return Settings{Args: []string{"-v"}, Tunables: []Tunable{
		{Name: "cipher", Choices: []string{Default}, Flag: "--cipher", Changeable: true, ChangeTo: []string{"aes"}},
		{Name: "size", Choices: []string{"1"}, Flag: "--size"},
	}}
}

func TestChangedSettingReachesOnlyItsNode(t *testing.T) {
	t.Parallel()
	s := stoppedSystem(t, cipherSettings())
	want := []nemesis.SettingChange{{Node: 1, Name: "cipher", From: Default, To: "aes"}}
	require.Equal(t, want, reconfigurations{s}.Reconfigure([]world.NodeID{1}, 0))

	changed, other := s.nodes[0].Node, s.nodes[1].Node
	require.Equal(t, []string{"--cipher=aes", "--size=1", "-v"}, withChangedSettings(changed).Settings.Args)
	require.Equal(t, []string{"--size=1", "-v"}, withChangedSettings(other).Settings.Args)
	require.Equal(t, Default, changed.Settings.Values["cipher"], "adapters read this map without a lock")
	current, _ := changed.Setting("cipher")
	previous, _ := changed.PreviousSetting("cipher")
	require.Equal(t, []string{Default, "aes"}, []string{previous, current})

	rule := harness.Rule{Setting: map[string]harness.List{"cipher": {"aes"}}}
	for _, seen := range []world.Time{changeTime - 1, changeTime} {
		o := harness.Observation{Seen: seen}
		o.Circumstances = s.Circumstances(o)
		require.Equal(t, seen == changeTime, rule.Matches(o))
	}
}

func TestSettingChangesAgainOnlyAfterServing(t *testing.T) {
	t.Parallel()
	s := stoppedSystem(t, Settings{Tunables: []Tunable{{Name: "key", Choices: []string{"1..1000"}, Changeable: true}}})
	r := reconfigurations{s}
	first := r.Reconfigure([]world.NodeID{1}, 1)
	require.Len(t, first, 1)
	require.Empty(t, r.Reconfigure([]world.NodeID{1}, 2))
	s.nodes[0].reconfigured.Store(false) // as in checkServing
	require.Equal(t, first[0].To, r.Reconfigure([]world.NodeID{1}, 2)[0].From)
}

func TestSharedSettingChangesOnAllNodesOrNone(t *testing.T) {
	t.Parallel()
	shared := Tunable{Name: "shards", Choices: []string{"1..1000"}, Changeable: true, ChangeTogether: true}
	r := reconfigurations{stoppedSystem(t, Settings{Tunables: []Tunable{shared}})}
	require.Empty(t, r.Reconfigure([]world.NodeID{1}, 1))
	changes := r.Reconfigure([]world.NodeID{1, 2}, 1)
	require.Len(t, changes, 2)
	require.Equal(t, changes[0].To, changes[1].To)
}

// TestOnlyPinsPreventChanges checks that -set fixes a setting, whereas a case prescribes only its first value.
func TestOnlyPinsPreventChanges(t *testing.T) {
	t.Parallel()
	changes := func(s Settings) []nemesis.SettingChange {
		return reconfigurations{stoppedSystem(t, s)}.Reconfigure([]world.NodeID{1}, 0)
	}
	prescribed := harness.Config{Settings: map[string]string{"cipher": "chacha"}}
	require.Equal(t, "cipher from chacha to aes", changes(cipherSettings().pinnedFor(prescribed))[0].String())
	require.Empty(t, changes(cipherSettings().pinnedFor(withSetting(harness.Config{}, "cipher", "chacha"))))
	for _, pin := range []string{Default, "cipher=chacha"} {
		s := cipherSettings()
		require.NoError(t, applyPins(s.Tunables, []string{"cipher", "size"}, []string{pin}))
		require.Empty(t, changes(s), pin)
	}
}
