package pdleader

import (
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/internal/kv/proto/ordealpb"
	"ordeal/world"
)

func addrs(nodes ...world.NodeID) (all []world.Addr) {
	for _, n := range nodes {
		all = append(all, world.Addr{Node: n})
	}
	return all
}

// search tries members the given number of times. A member in names redirects to the named leader;
// the others do not respond.
func search(f *Finder, times int, names map[world.NodeID]string) (called []world.NodeID) {
	for range times {
		member := f.Leader()
		called = append(called, member.Node)
		if named, responds := names[member.Node]; !responds || named == member.String() || !f.Follow(named) {
			f.Next(member)
		}
	}
	return called
}

func TestFinderTriesAllMembers(t *testing.T) {
	t.Parallel()
	f := New(addrs(1, 2, 3, 4))
	require.Equal(t, []world.NodeID{1, 2, 3, 4, 1, 2, 3, 4, 1}, search(&f, 9, nil), "no member responds")

	f = New(addrs(1, 2, 3, 4))
	require.Equal(t, []world.NodeID{1, 2, 3, 4, 1}, search(&f, 5, map[world.NodeID]string{1: "", 2: "", 3: "", 4: ""}),
		"no member knows the leader")

	f = New(addrs(1, 2, 3))
	require.Equal(t, []world.NodeID{1, 3, 2, 3, 1}, search(&f, 5, map[world.NodeID]string{1: "3/0", 2: "3/0"}),
		"two members redirect to a failed leader; both must be retried, since either may learn the next leader first")
}

func TestFoundResetsSearch(t *testing.T) {
	t.Parallel()
	f := New(addrs(1, 2, 3))
	require.True(t, f.Follow("3/0"))
	f.ResetSearch()
	require.Equal(t, []world.NodeID{3, 1, 2}, search(&f, 3, nil), "Found must clear the earlier failure of member 1")
}

// TestFinderTriesEveryNewMember checks that the first member of a new list from a follower's response
// is not skipped.
func TestFinderTriesEveryNewMember(t *testing.T) {
	t.Parallel()
	f := New(addrs(1, 2))
	called := f.Leader()
	require.True(t, f.UpdateMembers(&ordealpb.PDMembers{
		Version: 1,
		Members: []*ordealpb.PDMember{{Id: 5, Learner: true}, {Id: 3}, {Id: 4}},
	}))
	f.Next(called)
	require.Equal(t, []world.NodeID{3, 4, 5, 3}, search(&f, 4, nil), "the learner must come last")
}
