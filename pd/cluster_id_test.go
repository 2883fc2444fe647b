package pd

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/internal/proto/ordealpb"
	"ordeal/internal/proto/pdpb"
)

// TestClusterIDIsDrawnOnce: all members know the id that the first leader drew, and keep it whoever leads and whatever
// crashes. A request for another cluster is refused.
func TestClusterIDIsDrawnOnce(t *testing.T) {
	t.Parallel()
	d := newPDGroup(t, 3, func(c *Config) { c.ClusterID = 0 })
	defer d.close()
	isBootstrapped := func(cluster uint64) *pdpb.ResponseHeader {
		return d.must(&ordealpb.PDRequest{Body: &ordealpb.PDRequest_IsBootstrapped{IsBootstrapped: &pdpb.IsBootstrappedRequest{
			Header: &pdpb.RequestHeader{ClusterId: cluster},
		}}}).GetIsBootstrapped().GetHeader()
	}
	id := isBootstrapped(0).GetClusterId()
	require.NotZero(t, id)
	first := d.await(-1)
	d.crash(first)
	require.NotEqual(t, first, d.await(first))
	require.Equal(t, id, isBootstrapped(id).GetClusterId())
	require.Contains(t, isBootstrapped(id+1).GetError().GetMessage(), "the request is for cluster")
	d.restart(first)
	for i := range d.members {
		d.crash(i)
		d.restart(i)
	}
	d.await(-1)
	d.pass(time.Second)
	for _, m := range d.members {
		require.Equal(t, id, m.ClusterID())
	}

	// Messages of another group's members are not heard, whatever term they name.
	m := d.members[0]
	term := m.rep.group.Term()
	foreign := &ordealpb.PDPacket{ClusterId: id + 1, Members: &ordealpb.PDMembers{Version: 1, LastId: 999}}
	m.rep.step(memberAddr(1), foreign)
	require.Nil(t, m.rep.quorum.heard)
	require.Equal(t, term, m.rep.group.Term())

	other := newPDGroup(t, 1, func(c *Config) { c.ClusterID = 0 })
	defer other.close()
	require.NotZero(t, other.must(getAllStores()).GetGetAllStores().GetHeader().GetClusterId())
}
