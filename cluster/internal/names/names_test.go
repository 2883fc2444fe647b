package names

import (
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/internal/kv/proto/metapb"
	"ordeal/internal/kv/proto/region"
	"ordeal/system/mvcc"
)

func TestHeadlinesHaveTheKeysOfClients(t *testing.T) {
	t.Parallel()
	r := &metapb.Region{
		Id:          7,
		StartKey:    mvcc.Encode([]byte("k40")),
		RegionEpoch: &metapb.RegionEpoch{Version: 2, ConfVer: 3},
		Peers:       []*metapb.Peer{{Id: 11, StoreId: 1}, {Id: 12, StoreId: 2, Role: metapb.PeerRole_Learner}},
	}
	text := Region(r)
	require.Equal(t, region.Format(r), text.String())
	require.Equal(t, `region 7 (keys ["k40", end), version 2, conf_ver 3, on s1, s2 as a learner)`, text.Brief())
	require.Equal(t, []uint64{7}, text.Objects().Regions)
	require.Equal(t, "k40", Key(append(r.StartKey, 1, 2)).String())
	require.Equal(t, "raw", Key([]byte("raw")).String())
}
