package redis

import (
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/servers"
)

// TestMoveRestoresTheOwnerAtItsTarget detects the assignment by an error that only it receives.
func TestMoveRestoresTheOwnerAtItsTarget(t *testing.T) {
	t.Parallel()
	replies := map[string]string{"CLUSTER": "+OK", "CLUSTER SETSLOT 7 NODE source": "-ERR assigned"}
	l := &link{addr: startServer(t, replies).Addr}
	defer l.close()
	source := member{id: "source", slots: []servers.SlotRange{{First: 7, Last: 7}}}
	target := member{id: "target"}
	m := move{
		slot:   7,
		source: server{link: l, self: source, view: topology{source, target}},
		target: server{link: l, self: target, view: topology{target, source}},
	}
	require.NoError(t, m.open(t.Context()))

	m.target.view[1].slots = nil
	require.ErrorContains(t, m.open(t.Context()), "assigned")
}
