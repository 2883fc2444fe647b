package machines

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/checker"
	"ordeal/checker/report"
	"ordeal/harness/known"
	"ordeal/internal/nodelog"
	"ordeal/internal/xslices"
	"ordeal/nemesis/target"
	"ordeal/world"
)

// powerLoss returns the record of a power loss that has reverted writes at the given second.
func powerLoss(m *Machine, at float64) world.FaultRecord {
	return world.FaultRecord{Lost: world.UnsyncedWrites, Nodes: []world.NodeID{world.NodeID(m.ID)}, AtS: at, HealS: at}
}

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
		s := prepare(t, Config{Nodes: 3}, stoppedAt(0))
		s.leaders = &leaderTracker{history: []report.Leader{c.leader}, stopPolling: func() {}}
		var faults []world.FaultRecord
		for _, m := range s.nodes {
			if at, ok := c.losses[m.Name]; ok {
				faults = append(faults, powerLoss(m, float64(at)))
			}
		}
		for _, v := range []checker.Violation{{Ops: []checker.Op{{Store: 1}}}, {Message: "n1 is empty"}} {
			f := known.Circumstances{Violation: v, Since: 10 * second, Seen: 20 * second}
			s.Reporter.AddCircumstances(&f)
			f.Faults = faults
			evidence, _ := f.LostData(known.IsPowerLoss)
			require.Equal(t, c.explains, evidence != "", name)
			_, elsewhere := c.losses["n2"]
			require.Equal(t, elsewhere, f.LostElsewhere(known.IsPowerLoss) != "", name)
			require.Empty(t, f.LostElsewhere(func(world.FaultRecord) bool { return false }), name)
		}
	}
}

// TestCircumstances checks the circumstances of a violation at second 20 in a cluster of three nodes.
func TestCircumstances(t *testing.T) {
	t.Parallel()
	const second = world.Time(time.Second)
	s := prepare(t, Config{Nodes: 3}, stoppedAt(0))
	s.settings.Values = map[string]string{"sync": "never"}
	n1, n2 := s.nodes[0], s.nodes[1]
	n2.log.Add(nodelog.Line{At: 9 * second, Text: "early"})
	n2.log.Add(nodelog.Line{At: 15 * second, Text: "recent"})
	n2.log.Add(nodelog.Line{At: 21 * second, Text: "late"})
	o := known.Circumstances{Seen: 20 * second}
	completed := func() known.Circumstances {
		c := o
		s.Reporter.AddCircumstances(&c)
		return c
	}
	matchedLines := func() []string {
		matches := func(line string) bool { return known.Rule{Log: line}.Matches(completed()) }
		return xslices.Filter([]string{"early", "recent", "late"}, matches)
	}

	o.Faults = append(o.Faults, powerLoss(n1, 1))
	require.Equal(t, s.settings.Values, completed().Settings)
	require.Equal(t, []string{"recent"}, matchedLines())
	require.False(t, known.Rule{MajorityLostPower: true}.Matches(completed()))

	o.Faults = append(o.Faults, powerLoss(n2, 1))
	require.True(t, known.Rule{MajorityLostPower: true}.Matches(completed()))

	o.Since = 12 * second
	require.Equal(t, []string{"early", "recent"}, matchedLines())
	require.False(t, known.Rule{MajorityLostPower: true}.Matches(completed()))

	s.cfg.Upgrade = &Upgrade{To: "v2.0.0"}
	require.Empty(t, completed().UpgradedTo)
	o.Faults = []world.FaultRecord{{Variant: UpgradeVariant}}
	require.Equal(t, "v2.0.0", completed().UpgradedTo)
}

// TestCircumstancesAreThoseOfTheFailuresNodes checks what counts for a violation of n1 at second 20.
func TestCircumstancesAreThoseOfTheFailuresNodes(t *testing.T) {
	t.Parallel()
	const second = world.Time(time.Second)
	leads := func(store world.NodeID, from world.Time) report.Leader {
		return report.Leader{Store: store, From: from * second}
	}
	for name, c := range map[string]struct {
		leaders   []report.Leader
		service   string
		concerned bool
	}{
		"follower":         {leaders: []report.Leader{leads(1, 1)}},
		"service":          {service: "scheduler", concerned: true},
		"lasting leader":   {leaders: []report.Leader{leads(2, 1)}, concerned: true},
		"recent leader":    {leaders: []report.Leader{leads(2, 1), leads(0, 5), leads(1, 11)}, concerned: true},
		"former leader":    {leaders: []report.Leader{leads(2, 1), leads(1, 10)}},
		"new leader":       {leaders: []report.Leader{leads(1, 1), leads(2, 20)}, concerned: true},
		"later leader":     {leaders: []report.Leader{leads(1, 1), leads(2, 21)}},
		"leader elsewhere": {leaders: []report.Leader{leads(2, 1), {Region: 2, Store: 1, From: second}}, concerned: true},
	} {
		s := prepare(t, Config{Nodes: 2}, stoppedAt(15*second))
		s.leaders = &leaderTracker{history: c.leaders, stopPolling: func() {}}
		n2 := s.nodes[1]
		n2.Service = c.service
		changeSetting(n2, target.SettingChange{Node: 2, Name: "cipher", To: "aes"})
		o := known.Circumstances{Violation: checker.Violation{Message: "n1 is empty", At: 20 * second}, Seen: 20 * second}
		o.Faults = []world.FaultRecord{{Fault: "pause store(2)", Nodes: []world.NodeID{2}, AtS: 19, HealS: 21}}
		s.Reporter.AddCircumstances(&o)
		for _, r := range []known.Rule{{Log: "setting changed"}, {Changed: known.List{"cipher"}}, {Fault: "pause"}} {
			require.Equal(t, c.concerned, r.Matches(o), "%s: %v", name, r)
		}
		require.False(t, known.Rule{Fault: "none"}.Matches(o), name)
	}
}
