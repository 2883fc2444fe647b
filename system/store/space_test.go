package store

import (
	"encoding/hex"
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/internal/kv/engine"
	"ordeal/internal/kv/proto/metapb"
)

// TestFullStoreMeasuresReplacedData offers a full store snapshots of two ranges that share a table.
// One has a few values in a blob file, and the other has many small values.
func TestFullStoreMeasuresReplacedData(t *testing.T) {
	t.Parallel()
	const (
		largeValues = 8
		largeBytes  = 64 << 10
		// reserveBytes makes the tolerance for estimates much smaller than a large value.
		reserveBytes = 1 << 20
	)
	s := &script{t: t}
	s.do("cluster stores=1 look=100000", "fill s1 small n=2000 each")
	random := rand.NewChaCha8([32]byte{})
	for i := range largeValues {
		value := make([]byte, largeBytes/2)
		_, _ = random.Read(value)
		s.do(fmt.Sprintf("put s1 large%d %s", i, hex.EncodeToString(value)))
	}

	// The search for a block to corrupt writes the data to tables.
	m := s.machine(1)
	s.crash(m, 0)
	_, err := m.disk.CorruptBlock(0, func(*engine.Block) bool { return false })
	require.NoError(t, err)
	s.cfg.ReserveBytes = reserveBytes
	s.boot(m)
	s.settle()

	// offer repeats an offer in each tick, and returns the attempt that is accepted, or 0.
	offer := func(r *metapb.Region, size uint64) (accepted int) {
		m.disk.SetFreeBytes(size + (m.node.space.exhaustedBytes()+m.node.space.fullBytes())/2)
		for attempt := 1; attempt <= 2*largeValues; attempt++ {
			s.do("tick")
			if m.node.space.fitsSnapshot(m.node.peers[1], r, size) {
				return attempt
			}
		}
		return 0
	}
	large := &metapb.Region{EndKey: []byte("m"), RegionEpoch: &metapb.RegionEpoch{Version: 2}}
	small := &metapb.Region{StartKey: []byte("m"), RegionEpoch: &metapb.RegionEpoch{Version: 3}}
	require.Zero(t, offer(small, 2*largeBytes), "the snapshot would add data")
	require.Equal(t, 1, offer(small, largeBytes/2), "the snapshot would free space")
	require.Greater(t, offer(large, (largeValues-1)*largeBytes), 1, "the scan takes several ticks")
	require.Zero(t, offer(large, (largeValues+1)*largeBytes), "the snapshot would add data")
}
