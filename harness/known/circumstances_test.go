package known

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/checker/report"
	"ordeal/world"
)

func TestLeaderChanged(t *testing.T) {
	t.Parallel()
	at := func(minutes time.Duration) world.Time { return world.Time(0).Add(minutes * time.Minute) }
	f := Circumstances{Leaders: []report.Leader{
		{Region: 1, Store: 1, From: at(1)},
		{Region: 2, Store: 2, From: at(1)},
		{Region: 1, Store: 0, From: at(3)},
		{Region: 1, Store: 1, From: at(3)},
		{Region: 1, Store: 0, From: at(5)},
		{Region: 1, Store: 4, From: at(5)},
	}}
	for seen, want := range map[time.Duration]bool{1: false, 4: false, 5: true, 6: true, 7: false} {
		f.Seen = at(seen)
		require.Equal(t, want, f.LeaderChanged(time.Minute), "at minute %d", seen)
	}
}

// TestFailoverDuringTransfer checks that a transfer explains a change of the leader unless the old leader
// could not take part in it.
func TestFailoverDuringTransfer(t *testing.T) {
	t.Parallel()
	transfer := world.FaultRecord{Variant: transferVariant, TookEffect: true, AtS: 10, HealS: 12}
	cut := func(peer world.NodeID, toS float64) world.Impairment {
		return world.Impairment{Kind: world.LinksCut, Node: 1, Peers: []world.NodeID{peer}, FromS: 9, ToS: toS}
	}
	down := func(node world.NodeID) world.Impairment {
		return world.Impairment{Kind: world.NodeDown, Node: node, FromS: 9, ToS: 15}
	}
	for name, test := range map[string]struct {
		impairment world.Impairment
		isFailover bool
	}{
		"cut off from its successor": {impairment: cut(2, 15), isFailover: true},
		"cut off from another node":  {impairment: cut(3, 15)},
		"reconnected in time":        {impairment: cut(2, 11)},
		"down":                       {impairment: down(1), isFailover: true},
		"another node down":          {impairment: down(3)},
	} {
		c := Circumstances{
			Seen:    transfer.To(),
			Leaders: []report.Leader{{Region: 1, Store: 1}, {Region: 1, Store: 2, From: transfer.To()}},
			Faults:  []world.FaultRecord{transfer, {Impairments: []world.Impairment{test.impairment}}},
		}
		require.Equal(t, test.isFailover, c.LeaderChanged(time.Minute), name)
	}
}
