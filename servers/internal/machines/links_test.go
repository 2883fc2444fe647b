package machines

import (
	"errors"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/nemesis/target"
	"ordeal/servers/internal/network"
	"ordeal/world"
)

// recordingNetwork stores the state of each link.
type recordingNetwork struct {
	network.Network
	state map[[2]int]world.Link
	done  world.LinkEffects
	err   error
}

func (n *recordingNetwork) Set(from, to int, l world.Link) error {
	n.state[[2]int{from, to}] = l
	return n.err
}

func (n *recordingNetwork) Effects(from, to int) world.LinkEffects {
	if from == 1 && to == 2 {
		return n.done
	}
	return world.LinkEffects{}
}

func TestLinksCombineFaults(t *testing.T) {
	t.Parallel()
	net := &recordingNetwork{state: map[[2]int]world.Link{}, done: world.LinkEffects{Lost: 5, Late: 1}}
	s := newLinks(net, []target.Node{{ID: 1}, {ID: 2}, {ID: 3}})
	lossy := world.LinkFault{Loss: 10}
	slow := world.LinkFault{Delay: time.Second}
	s.Cut(1, 2)
	s.Delay(1, 2, time.Minute)
	require.NoError(t, s.DegradeLinks("older", 1, world.LinkFault{Loss: 10, Replay: 50}))
	require.NoError(t, s.DegradeLinks("newer", 2, slow))
	both := world.LinkFault{Loss: 10, Delay: time.Second}
	require.Equal(t, world.Link{LinkFault: both, Cut: true, Latency: time.Minute}, net.state[[2]int{1, 2}])
	require.Equal(t, world.Link{LinkFault: lossy}, net.state[[2]int{3, 1}])

	net.done = world.LinkEffects{Lost: 7, Late: 4}
	s.RestoreLinks("newer")
	s.Uncut(1, 2)
	s.Delay(1, 2, 0)
	require.EqualValues(t, 4, s.MessagesDelayed(1, 2))
	require.Zero(t, s.MessagesDelayed(2, 1))
	require.Equal(t, world.Link{LinkFault: lossy}, net.state[[2]int{1, 2}])
	require.Equal(t, world.LinkEffects{Lost: 2}, s.RestoreLinks("older"))
	for link, state := range net.state {
		require.Zero(t, state, "link %v", link)
	}

	net.err = errors.New("no such device")
	require.ErrorIs(t, s.DegradeLinks("older", 1, lossy), net.err)
}

func TestLinksAreSlowOnlyBetweenNodesAndHaveOneHold(t *testing.T) {
	t.Parallel()
	net := &recordingNetwork{state: map[[2]int]world.Link{}}
	s := newLinks(net, []target.Node{{ID: 1}, {ID: 2}, {ID: clientsNode}})
	require.NoError(t, s.slowDown(1, time.Second))
	choice := world.Interruption{Connection: 2, Segment: 1}
	release := s.HoldConnection(1, 2, choice)
	require.Nil(t, s.HoldConnection(1, 2, world.Interruption{Segment: 5}))
	require.Equal(t, map[[2]int]world.Link{{1, 2}: {Slowness: time.Second, Interruption: choice}}, net.state)

	_, wasHeld := release()
	require.False(t, wasHeld)
	require.Equal(t, world.Link{Slowness: time.Second}, net.state[[2]int{1, 2}])
}
