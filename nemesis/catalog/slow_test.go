package catalog_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/nemesis/target"
	"ordeal/world"
)

// slowableTarget is a server with slowdowns and holds of connections, which it records as calls.
type slowableTarget struct {
	*processTarget
	target.Links
	target.Disks
	election time.Duration
}

func newSlowableTarget(election time.Duration) slowableTarget {
	s := newProcessTarget(3)
	return slowableTarget{processTarget: s, Links: s.f, Disks: s.f, election: election}
}

func (s slowableTarget) SetTraits(traits *target.Traits) {
	traits.Election, traits.RequestTimeout, traits.RandomPauses = s.election, 2*time.Second, true
}

func (s slowableTarget) SlowDown(n world.NodeID, _ world.SlowPart, limit time.Duration) error {
	s.f.recordCall("slow %d by %v", n, limit)
	return nil
}

func (s slowableTarget) HoldConnection(from, to world.NodeID, i world.Interruption) func() (world.Ports, bool) {
	s.f.recordCall("hold %d of %d->%d", i.Connection, from, to)
	return func() (world.Ports, bool) { return world.Ports{From: 40000, To: 80}, to == 1 }
}

func TestSlowdownsOverlap(t *testing.T) {
	t.Parallel()
	s := newSlowableTarget(2 * time.Second)
	records := runOn(t, s.f, "+0s for 2s slow syncs store(1) by 0.1s\n+1s for 2s slow syncs store(1) by 0.02s", s)
	require.Equal(t, []string{"slow 1 by 100ms", "slow 1 by 100ms", "slow 1 by 20ms", "slow 1 by 0s"}, s.f.calls)
	require.Equal(t, 100*time.Millisecond, records[0].Impairments[0].Delay())
	require.False(t, records[0].Impairments[0].Mild)
	require.True(t, records[1].Impairments[0].Mild)
}

func TestRecordHasSizes(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]world.Impairment{
		"+0s for 1s disk store(1) slow(0.002s)": {Bounded: true, DelayS: 0.002},
		"+0s for 1s disk store(1) stalls":       {},
		"+0s clock store(1) jump(0.004s)":       {Bounded: true, DelayS: 0.004},
		"+0s for 1s net store(1) loss(1) duplicate(0) reorder(0) delay(0.003s)": {
			Bounded: true, DelayS: 0.003, LossPercent: 1,
		},
	} {
		f := newSlowableTarget(2 * time.Second).f
		i := runOn(t, f, text, f)[0].Impairments[0]
		require.Equal(t, want, world.Impairment{Bounded: i.Bounded, DelayS: i.DelayS, LossPercent: i.LossPercent}, text)
	}
}

func TestRecordNamesHeldConnection(t *testing.T) {
	t.Parallel()
	s := newSlowableTarget(2 * time.Second)
	records := runOn(t, s.f, "+0s for 2s hold-connection from leader(0) to all nth(3)", s)
	require.Equal(t, []string{"hold 3 of 2->1", "hold 3 of 2->3"}, s.f.calls)
	require.Equal(t, "held node2:40000 -> node1:80; no such connection from node2 to node3", records[0].Evidence)
	held, idle := records[0].Impairments[0], records[0].Impairments[1]
	require.Equal(t, []world.NodeID{1}, held.Peers)
	require.False(t, held.Mild)
	require.Equal(t, []world.NodeID{3}, idle.Peers)
	require.True(t, idle.Mild)
}
