package process

import (
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/checker"
	"ordeal/checker/report"
	"ordeal/harness"
	"ordeal/internal/nodelog"
	"ordeal/world"
)

// TestLostData checks which losses explain a violation of n1 between the seconds 10 and 20.
func TestLostData(t *testing.T) {
	t.Parallel()
	const second = world.Time(time.Second)
	type losses = map[string]world.Time
	for name, c := range map[string]struct {
		losses   losses
		leader   report.Leader
		explains bool
	}{
		"same node":           {losses: losses{"n1": 15}, explains: true},
		"after the violation": {losses: losses{"n1": 21}},
		"before the write":    {losses: losses{"n1": 9}},
		"other node":          {losses: losses{"n2": 15}},
		"later leader":        {losses: losses{"n2": 15}, leader: report.Leader{Store: 2, From: 16}, explains: true},
		"earlier leader":      {losses: losses{"n2": 15}, leader: report.Leader{Store: 2, From: 14}},
		"majority":            {losses: losses{"n2": 15, "n3": 15}, explains: true},
		"one after another":   {losses: losses{"n2": 12, "n3": 18}},
	} {
		c.leader.From *= second
		s := &System{cfg: Config{Nodes: 3}, leaders: &leaderTracker{history: []report.Leader{c.leader}}}
		for i, node := range []string{"n1", "n2", "n3"} {
			m := &machine{Node: &Node{ID: i + 1, Name: node}}
			if at, ok := c.losses[node]; ok {
				m.losses = []Loss{{At: at * second, node: m}}
			}
			s.nodes = append(s.nodes, m)
		}
		for _, v := range []checker.Violation{{Ops: []checker.Op{{Store: 1}}}, {Message: "n1 is empty"}} {
			f := s.failure(harness.Observation{Violation: v, Since: 10 * second, Seen: 20 * second})
			evidence, _ := f.LostData(func(Loss) bool { return true })
			require.Equal(t, c.explains, evidence != "", name)
			_, elsewhere := c.losses["n2"]
			require.Equal(t, elsewhere, f.LostElsewhere(func(Loss) bool { return true }) != "", name)
			require.Empty(t, f.LostElsewhere(func(Loss) bool { return false }), name)
		}
	}
}

// TestCircumstances checks the circumstances of a violation at second 20 in a cluster of three nodes.
func TestCircumstances(t *testing.T) {
	t.Parallel()
	const second = world.Time(time.Second)
	s := &System{cfg: Config{Nodes: 3}}
	s.settings.Values = map[string]string{"sync": "never"}
	for i, name := range []string{"n1", "n2"} {
		w, err := nodelog.Create(filepath.Join(t.TempDir(), name), logLinesMax)
		require.NoError(t, err)
		t.Cleanup(func() { require.NoError(t, w.Close()) })
		s.nodes = append(s.nodes, &machine{Node: &Node{ID: i + 1, Name: name}, log: &nodeLog{Writer: w}})
	}
	n1, n2 := s.nodes[0], s.nodes[1]
	n2.log.Add(nodelog.Line{At: 9 * second, Text: "early"})
	n2.log.Add(nodelog.Line{At: 15 * second, Text: "recent"})
	n2.log.Add(nodelog.Line{At: 21 * second, Text: "late"})
	o := harness.Observation{Seen: 20 * second}

	n1.losses = []Loss{{At: second, Power: true, node: n1}}
	require.Equal(t, harness.Circumstances{Settings: s.settings.Values, Log: []string{"recent"}}, s.Circumstances(o))

	n2.losses = []Loss{{At: second, Power: true, node: n2}}
	require.True(t, s.Circumstances(o).MajorityLostPower)

	o.Since = 12 * second
	require.Equal(t, []string{"early", "recent"}, s.Circumstances(o).Log)
	require.False(t, s.Circumstances(o).MajorityLostPower)

	s.cfg.upgrade = &upgrade{To: "v2.0.0"}
	require.Empty(t, s.Circumstances(o).UpgradedTo)
	o.Faults = []harness.Fault{{Kind: upgradeFamily}}
	require.Equal(t, "v2.0.0", s.Circumstances(o).UpgradedTo)
}
