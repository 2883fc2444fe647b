package transport

import (
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/internal/kv/proto/pdpb"
)

func TestMembersAreLearned(t *testing.T) {
	t.Parallel()
	n := New([]string{"a:1", "b:1"}, 0, nil)
	t.Cleanup(func() { require.NoError(t, n.Close()) })
	names := func() (all []string) {
		known, _ := n.PDMembers()
		for _, at := range known {
			all = append(all, n.addrs[at.Node])
		}
		return all
	}
	given, _ := n.PDMembers()
	resp := &pdpb.GetMembersResponse{Members: []*pdpb.Member{
		{ClientUrls: []string{"http://b:1"}}, {ClientUrls: []string{"https://c:1"}},
	}}
	n.updateMembers(given[1], resp)
	require.Equal(t, []string{"b:1", "c:1", "a:1"}, names(), "the responding member must come first")
	_, version := n.PDMembers()
	n.updateMembers(given[1], resp)
	_, again := n.PDMembers()
	require.Equal(t, version, again)
}
