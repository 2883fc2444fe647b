package catalog_test

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/internal/xslices"
	"ordeal/nemesis"
	"ordeal/nemesis/catalog"
	"ordeal/nemesis/fault"
	"ordeal/nemesis/target"
	"ordeal/world"
)

// fakeSettings gives each store of a fakeTarget one changeable setting.
type fakeSettings struct {
	target   *fakeTarget
	together bool
}

func (s fakeSettings) Changeable(role target.Role) (alone, together bool) {
	return role == target.RoleStore && !s.together, role == target.RoleStore && s.together
}

func (s fakeSettings) Reconfigure(nodes []world.NodeID, pick uint64) (all []target.SettingChange) {
	for _, n := range xslices.Difference(nodes, target.UpOnly(s.target, nodes)) {
		s.target.calls = append(s.target.calls, fmt.Sprint("change ", n))
		all = append(all, target.SettingChange{Node: n, Name: "size", From: "1", To: fmt.Sprint(pick)})
	}
	return all
}

// TestReconfigure checks that settings change while their nodes are down, and that the evidence names them.
func TestReconfigure(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		text  string
		calls []string
		want  string
	}{
		{
			text:  "+1s reconfigure stores(0x6) pick(7)",
			calls: []string{"crash 2", "crash 3", "change 2", "change 3", "restart 2", "restart 3"},
			want:  "s2 s3 changed size from 1 to 7",
		},
		{
			text:  "+1s reconfigure stores(0x6) rolling pick(7)",
			calls: []string{"crash 2", "change 2", "restart 2", "crash 3", "change 3", "restart 3"},
			want:  "s3 changed size from 1 to 7",
		},
		{
			text:  "+1s for 2s kill store(2)\n+2s reconfigure store(2) pick(8)",
			calls: []string{"crash 2", "change 2", "restart 2"},
			want:  "s2 changed size from 1 to 8",
		},
	} {
		f := newFake(5)
		records := runOn(t, f, c.text, target.With(f, fakeSettings{target: f}))
		last := records[len(records)-1]
		require.Equal(t, c.calls, f.calls, c.text)
		require.Contains(t, last.Evidence, c.want)
		require.True(t, last.TookEffect, c.text)
		require.NotContains(t, last.Evidence, ": ", "an error")
	}
}

// TestSharedSettingsRestartAllNodes checks that no fault is wasted on a setting that cannot change alone.
func TestSharedSettingsRestartAllNodes(t *testing.T) {
	t.Parallel()
	f := newFake(3)
	system := target.With(f, fakeSettings{target: f, together: true})
	schedule := GenerateFor(rand.New(rand.NewPCG(1, 1)), nemesis.Selection{catalog.Reconfigurations.Name}, time.Minute, system)
	require.NotEmpty(t, schedule)
	for _, e := range schedule {
		require.Regexp(t, `^reconfigure all pick\(\d+\)$`, fault.Text(e.Fault))
	}
}
