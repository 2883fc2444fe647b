package catalog_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/nemesis"
	"ordeal/nemesis/catalog"
	"ordeal/nemesis/fault"
	"ordeal/nemesis/target"
	"ordeal/world"
)

// impairedAfter waits for d, and returns the impairments that hold from then on.
func impairedAfter(p world.Proc, tb *fault.Table, d time.Duration) (held []world.Impairment) {
	p.Sleep(d)
	tb.Poll()
	p.Sleep(time.Millisecond)
	for _, r := range tb.All {
		for _, i := range world.ImpairedAt([]world.FaultRecord{r}, p.Now()) {
			held = append(held, world.Impairment{Kind: i.Kind, Node: i.Node, Mild: i.Mild})
		}
	}
	return held
}

// damagedNodes implements Traits.LacksData.
type damagedNodes map[world.NodeID]bool

func (d damagedNodes) SetTraits(t *target.Traits) {
	t.LacksData = func(n world.NodeID) bool { return d[n] }
}

func TestDamageLastsUntilItsRepair(t *testing.T) {
	t.Parallel()
	f := newFake(3)
	tb := fault.NewTable(f, f.p.Now)
	damaged := damagedNodes{2: true, 3: true} // no fault explains the damage of s2
	system := target.With(f, damaged)
	err := applyIn(tb, f.p, system, catalog.Wipe{Nodes: fault.Store(3)})
	require.NoError(t, err)
	_, err = nemesis.HealAll(f.p, system, tb)
	require.NoError(t, err)
	require.Equal(t, []world.Impairment{{Kind: world.DataDamaged, Node: 3}}, impairedAfter(f.p, tb, time.Minute))

	damaged[3] = false
	require.Empty(t, impairedAfter(f.p, tb, time.Second))
}

func TestJumpOfWallClockLastsUntilHealed(t *testing.T) {
	t.Parallel()
	s := newProcessTarget(3)
	p := s.f.p
	tb := fault.NewTable(s, p.Now)
	offset := world.Impairment{Kind: world.ClockChanged, Node: 2}

	err := applyIn(tb, p, s, catalog.ClockSkew{Nodes: fault.Store(2), Back: time.Minute})
	require.NoError(t, err)
	require.Equal(t, []world.Impairment{offset}, impairedAfter(p, tb, 2*time.Minute))

	err = applyIn(tb, p, s, catalog.ClockSkew{Nodes: fault.Store(2), Back: time.Hour})
	require.NoError(t, err)
	_, err = nemesis.HealAll(p, s, tb)
	require.NoError(t, err)
	require.Empty(t, impairedAfter(p, tb, time.Second), "a healed system must serve")
	require.False(t, tb.HasSetBackClocks(), "the correction has moved the clock forward")
}

func TestExitsAfterACorrectionAdvanceTheClocksOnce(t *testing.T) {
	t.Parallel()
	s := newProcessTarget(3)
	p := s.f.p
	tb, watcher := watchedTable(p, s)
	err := applyIn(tb, p, s, catalog.ClockSkew{Nodes: fault.Store(2), Jump: time.Hour})
	require.NoError(t, err)
	p.Sleep(time.Second)
	_, err = nemesis.HealAll(p, s, tb)
	require.NoError(t, err)
	for range 3 { // these suggest a refusal to run
		tb.Poll()
		require.True(t, tb.HasSetBackClocks())
		watcher.Stopped(2, target.StopByItself)
	}
	tb.Poll()
	require.False(t, tb.HasSetBackClocks())

	_, err = nemesis.HealAll(p, s, tb)
	require.NoError(t, err)
	require.False(t, tb.HasSetBackClocks(), "another healing must keep the advanced clocks")
}
