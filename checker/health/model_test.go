package health

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/world"
)

var testTolerance = Tolerance{Negligible: time.Millisecond, HandsOver: true, Retry: time.Second, Settling: 5 * time.Second}

func seconds(s float64) world.Time { return world.Time(s * float64(time.Second)) }

// recordOf returns the record of three stores and one fault from 10 to 20 s. An impairment without an end
// lasts as long as that fault.
func recordOf(impairments ...world.Impairment) Record {
	f := world.FaultRecord{AtS: 10, HealS: 20}
	for _, i := range impairments {
		if i.ToS == 0 {
			i.FromS, i.ToS = f.AtS, f.HealS
		}
		f.Impairments = append(f.Impairments, i)
	}
	return Record{Faults: []world.FaultRecord{f}, Nodes: []Node{{ID: 1}, {ID: 2}, {ID: 3}}}
}

// disturbedUntil returns the last second up to 100 at which a node is disturbed, or 0.
func disturbedUntil(r Record, t Tolerance, grade Grade, n world.NodeID) float64 {
	return New(r, t).Timeline(grade).DisturbedUntil(n, 0, seconds(100)).Seconds()
}

func TestDisturbancesEnd(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		impairment      world.Impairment
		serious, prompt float64
	}{
		"a crash":               {world.Impairment{Kind: world.NodeDown}, 21, 26},
		"a new kind":            {world.Impairment{Kind: "irradiated"}, 21, 26},
		"delays that drain":     {world.Impairment{Kind: world.LinksDegraded, Bounded: true, DelayS: 2}, 25, 30},
		"a mild loss":           {world.Impairment{Kind: world.LinksDegraded, Mild: true}, 0, 26},
		"the jump of a clock":   {world.Impairment{Kind: world.ClockChanged, Bounded: true, DelayS: 3600}, 21, 26},
		"the offset of a clock": {world.Impairment{Kind: world.ClockChanged, Mild: true, FromS: 10, ToS: 90, Lasting: true}, 0, 26},
		"a loss not repaired":   {world.Impairment{Kind: world.DataDamaged, FromS: 10, ToS: 90, Lasting: true}, 100, 100},
	} {
		c.impairment.Node = 1
		r := recordOf(c.impairment)
		require.Equal(t, c.serious, disturbedUntil(r, testTolerance, Serious, 1), name)
		require.Equal(t, c.prompt, disturbedUntil(r, testTolerance, Prompt, 1), name)
		require.Zero(t, disturbedUntil(r, testTolerance, Prompt, 2), name)
	}
}

func TestBackoffLastsAsLongAsItsFault(t *testing.T) {
	t.Parallel()
	r := recordOf(world.Impairment{Kind: world.NodePaused, Node: 1})
	require.Equal(t, 30.0, disturbedUntil(r, Tolerance{}, Serious, 1))
}

func TestReplacedNodeSlowsNothing(t *testing.T) {
	t.Parallel()
	r := recordOf(world.Impairment{Kind: world.NodeDown, Node: 1, FromS: 10, ToS: 90, Lasting: true})
	r.Groups = []Group{{Voters: []world.NodeID{1, 2, 3}, To: seconds(40)}, {Voters: []world.NodeID{2, 3}, From: seconds(40)}}
	prompt := New(r, testTolerance).Timeline(Prompt)
	require.NotNil(t, prompt.At(seconds(44)).AnyEffect())
	require.Nil(t, prompt.At(seconds(46)).AnyEffect())
}

func TestImpairmentWithoutNodeDisturbsAll(t *testing.T) {
	t.Parallel()
	require.Equal(t, 21.0, disturbedUntil(recordOf(world.Impairment{Kind: "irradiated"}), testTolerance, Serious, 3))
}

func TestMildExcusesCountOnlyForLatency(t *testing.T) {
	t.Parallel()
	r := recordOf()
	r.Excuses = []Excuse{{From: seconds(1), To: seconds(2), Mild: true}}
	require.Equal(t, 7.0, disturbedUntil(r, testTolerance, Prompt, 1))
	require.Zero(t, disturbedUntil(r, testTolerance, Injected, 1))
}

func TestConditions(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		impairment world.Impairment
		want       Condition
		isSteady   bool
	}{
		"paused":       {world.Impairment{Kind: world.NodePaused}, Absent, true},
		"mute":         {world.Impairment{Kind: world.LinksCut, Peers: []world.NodeID{2, 3}}, Absent, true},
		"one cut link": {world.Impairment{Kind: world.LinksCut, Peers: []world.NodeID{2}}, Dispensable, true},
		"stalled disk": {world.Impairment{Kind: world.DiskImpaired, Halts: true}, Absent, false},
		"low disk":     {world.Impairment{Kind: world.DiskImpaired, LowSpace: true}, Dispensable, false},
		"failing disk": {world.Impairment{Kind: world.DiskImpaired}, Obstructive, false},
		"a new kind":   {world.Impairment{Kind: "irradiated"}, Obstructive, false},
	} {
		c.impairment.Node = 1
		p := New(recordOf(c.impairment), testTolerance).Timeline(Serious).At(seconds(15))
		require.Equal(t, c.want, p.StateOf(1).Condition, name)
		require.Equal(t, c.isSteady, p.IsSteady(), name)
		require.True(t, p.IsHealthy(2) && p.IsHealthy(3), name)
	}
}
