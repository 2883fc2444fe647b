package transport

import (
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/internal/proto/pdpb"
)

func TestMembersAreLearned(t *testing.T) {
	t.Parallel()
	n := New([]string{"a:1", "b:1"}, 0, nil)
	t.Cleanup(func() { require.NoError(t, n.Close()) })
	names := func() (all []string) {
		known, _ := n.PDMembers()
		for _, at := range known {
			all = append(all, n.at[at.Node])
		}
		return all
	}
	given, _ := n.PDMembers()
	answer := &pdpb.GetMembersResponse{Members: []*pdpb.Member{
		{ClientUrls: []string{"http://b:1"}}, {ClientUrls: []string{"https://c:1"}},
	}}
	n.learn(given[1], answer)
	require.Equal(t, []string{"b:1", "c:1", "a:1"}, names(), "the responding member must come first")
	_, version := n.PDMembers()
	n.learn(given[1], answer)
	_, again := n.PDMembers()
	require.Equal(t, version, again)
}
