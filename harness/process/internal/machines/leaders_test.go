package machines

import (
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/world"
)

func TestLoggedElectionIsReportedButNamesNoLeader(t *testing.T) {
	t.Parallel()
	s := prepare(t, Config{Nodes: 3}, stoppedAt(0))
	for line, announces := range map[string]bool{
		"raft: entering leader state":                   true,
		"8e9 became leader at term 2":                   true,
		"Switching to Leader":                           true,
		"8e9 elected leader 91b at term 2":              false,
		"raft: entering follower state: leader-address": false,
	} {
		l := newLeaderTracker(nil /* leads */, s.nodes, nil /* now */)
		var elected *Machine
		l.elected = func(m *Machine) { elected = m }
		l.observeLine(s.nodes[1], line)
		require.Equal(t, announces, elected == s.nodes[1], line)
		require.Zero(t, l.current.Load())
	}
}

func TestNewestClaimThatRespondsLeads(t *testing.T) {
	t.Parallel()
	s := prepare(t, Config{Nodes: 3}, stoppedAt(0))
	l := newLeaderTracker(nil /* leads */, s.nodes, func() world.Time { return 0 })
	for i, claim := range []int{2, 1, 3} {
		l.candidates[i].claim, l.candidates[i].responds = claim, claim < 3
	}
	l.chooseLeader()
	l.chooseLeader()
	require.Equal(t, world.NodeID(1), l.Leader())
	require.Len(t, l.history, 1)
}
