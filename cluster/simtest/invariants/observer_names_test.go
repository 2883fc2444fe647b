package invariants

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/internal/kv/event"
	"ordeal/internal/phrase"
	"ordeal/world"
)

// TestViolationMentions checks that a violation lists its regions and nodes. The group of a child
// observer is no region, but its members are nodes.
func TestViolationMentions(t *testing.T) {
	t.Parallel()
	v := New(nil, &event.Bus{})
	child := v.NewChild(phrase.Names{
		Region: func(uint64) string { return "the group" },
		Store:  func(id world.NodeID) string { return fmt.Sprintf("member %d", id) },
	}, &event.Bus{})
	for _, ob := range []*Observer{v, child} {
		event.Publish(&ob.Elected, event.Elected{Store: 1, Region: 7, Term: 5})
		event.Publish(&ob.Elected, event.Elected{Store: 2, Region: 7, Term: 5})
	}
	require.Len(t, v.Violations(), 2)

	own := v.Violations()[0]
	require.Contains(t, own.Message, "s1 was elected leader of region 7")
	require.Equal(t, []uint64{7}, own.Concerns.Regions)
	require.Equal(t, []world.NodeID{1, 2}, own.Concerns.Nodes)

	renamed := v.Violations()[1]
	require.Contains(t, renamed.Message, "member 1 was elected leader of the group")
	require.Empty(t, renamed.Concerns.Regions)
	require.Equal(t, []world.NodeID{1, 2}, renamed.Concerns.Nodes)
	require.Equal(t, world.NodeID(2), renamed.Events[1].Node)
}
