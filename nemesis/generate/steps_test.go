package generate

import (
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/nemesis"
	"ordeal/nemesis/catalog"
	"ordeal/nemesis/fault"
)

func TestHandoverSlowsTheLeaderFirst(t *testing.T) {
	t.Parallel()
	const region = 7
	generate := func(seed uint64, list string) nemesis.Schedule {
		rng := rand.New(rand.NewPCG(seed, 1))
		return Handover(rng, mustParseSelection(t, list), region, 5 /* stores */, storeOptions)
	}
	transfer := catalog.TransferLeader{Region: region, To: region}
	lengths := map[int]bool{}
	for seed := range uint64(50) {
		require.Empty(t, generate(seed, "net/link,kill/store"), "these families take no keys from a leader")
		require.Len(t, generate(seed, "transfer-leader/store"), 1, "the links stay fast")

		s := generate(seed, "transfer-leader/store,net/link")
		cause := s[len(s)-1]
		require.Equal(t, transfer, cause.Fault)
		require.Equal(t, fault.LeaderSelector(region), s[0].Fault.(catalog.SlowLinks).Nodes)
		for _, e := range s[:len(s)-1] {
			require.Less(t, e.At, cause.At)
			require.Greater(t, e.At+e.For, cause.At+e.Fault.(catalog.SlowLinks).By)
		}
		require.Equal(t, len(s) == 3, s.FavorsStraggler(), "only a late successor needs silence")
		lengths[len(s)] = true

		all := generate(seed, "all")
		require.NotEmpty(t, all)
		parsed, err := nemesis.ParseSchedule(all.String())
		require.NoError(t, err)
		require.Equal(t, all, parsed)
	}
	require.Equal(t, map[int]bool{2: true, 3: true}, lengths)
}
