package tinykv

import (
	"errors"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/servers"
	"ordeal/workloads"
)

func TestWireFormat(t *testing.T) {
	t.Parallel()
	request := putRequest{To: destination{Region: 300, Peer: peer{ID: 1, Store: 2}}, Key: "k", Family: "f"}
	const want = "\x0a\x09\x08\xac\x02\x1a\x04\x08\x01\x10\x02\x12\x01k\x22\x01f"
	require.Equal(t, want, string(encode(request)))

	var got putRequest
	require.NoError(t, decode([]byte(want+"\x78\x01"), &got), "an unknown field")
	require.Equal(t, request, got)
	require.ErrorContains(t, decode([]byte(want[:5]), &got), "unexpected EOF")
	require.ErrorContains(t, decode([]byte("\x10\x01"), &got), "putRequest.Key: unexpected wire type")
}

// TestOutcomes checks that a write is repeated only after an error that rules out an effect, in each of
// the forms in which stores return errors.
func TestOutcomes(t *testing.T) {
	t.Parallel()
	set := new(struct{})
	for _, c := range []struct {
		text     string
		typed    regionError
		noEffect bool
	}{
		{"not_leader:<region_id:5 > ", regionError{NotLeader: &notLeader{}}, true},
		{"epoch_not_match:<current_regions:<id:5 > > ", regionError{EpochNotMatch: set}, true},
		{`key_not_in_region:<key:"k" region_id:5 > `, regionError{KeyNotInRegion: set}, true},
		{"store_not_match:<request_store_id:1 > ", regionError{StoreNotMatch: set}, true},
		{"peer not found", regionError{Message: "mismatch peer id 11 != 13"}, true},
		{"region_not_found:<region_id:5 > ", regionError{RegionNotFound: set}, false},
		{"stale_command:<> ", regionError{StaleCommand: set}, false},
		{"disk full", regionError{Message: "disk full"}, false},
	} {
		for form, fail := range map[string]func() (rawResponse, error){
			"status": func() (rawResponse, error) { return rawResponse{}, errors.New(c.text) },
			"text":   func() (rawResponse, error) { return rawResponse{Error: c.text}, nil },
			"typed":  func() (rawResponse, error) { return rawResponse{RegionError: &c.typed}, nil },
		} {
			t.Run(form+" "+c.text, func(t *testing.T) {
				t.Parallel()
				f, client := newFake(t, func(r putRequest) (rawResponse, error) {
					if r.To.Peer.Store == 1 {
						return fail()
					}
					return rawResponse{}, nil
				})
				err := client.Put(testContext(t), "k", "v")
				if c.noEffect {
					require.NoError(t, err)
					require.Len(t, f.received(), 2)
					return
				}
				require.Error(t, err)
				require.NotErrorIs(t, err, workloads.ErrNoEffect)
				require.Len(t, f.received(), 1)
			})
		}
	}
}

func TestFollowsTheLeaderWithoutTheScheduler(t *testing.T) {
	t.Parallel()
	leader := uint64(1)
	f, c := newFake(t, func(r putRequest) (rawResponse, error) {
		if r.To.Peer.Store != leader {
			return rawResponse{}, errors.New("not_leader:<region_id:5 leader:<id:12 store_id:2 > > ")
		}
		return rawResponse{Value: "v"}, nil
	})
	require.NoError(t, c.Delete(testContext(t), "k"))
	require.False(t, c.Redirected())

	f.locked(func() {
		leader = 2
		f.schedulerDown = true
	})
	for range 2 {
		value, err := c.Get(testContext(t), "k")
		require.NoError(t, err)
		require.Equal(t, workloads.Some("v"), value)
	}
	require.True(t, c.Redirected())
	require.Len(t, f.received(), 4)
}

func TestLooksUpASplitRegion(t *testing.T) {
	t.Parallel()
	version := uint64(1)
	f, c := newFake(t, func(r putRequest) (rawResponse, error) {
		if r.To.Epoch.Version != version {
			return rawResponse{}, errors.New("epoch_not_match:<> ")
		}
		return rawResponse{}, nil
	})
	require.NoError(t, c.Put(testContext(t), "z", "v"))
	f.locked(func() {
		version = 2
		f.region = region{ID: 6, Start: "m", Epoch: epoch{3, 2}, Peers: []peer{{ID: 21, Store: 1}}}
	})
	require.NoError(t, c.Put(testContext(t), "z", "v"))
	require.Equal(t, destination{Region: 6, Epoch: epoch{3, 2}, Peer: peer{21, 1}}, f.received()[2].To)

	err := c.Put(testContext(t), "a", "v")
	require.ErrorIs(t, err, workloads.ErrNoEffect)
	require.ErrorContains(t, err, `no region holds the key "a"`)
}

func TestListShards(t *testing.T) {
	t.Parallel()
	f, c := newFake(t, nil)
	nodes := f.nodes()
	shards, err := c.ListShards(testContext(t), nodes[0])
	require.NoError(t, err)
	require.Equal(t, []servers.Shard{{ID: "5", Replicas: nodes, Leader: nodes[0], Epoch: []uint64{3, 1}}}, shards)

	nodes[0].All = nodes[:1]
	_, err = c.ListShards(testContext(t), nodes[0])
	require.ErrorIs(t, err, servers.ErrMalformedShards)
}

// TestSplitFillsTheShard checks that fillers exceed the size of a region and stay within the shard,
// even if earlier fillers bound it.
func TestSplitFillsTheShard(t *testing.T) {
	t.Parallel()
	const key = "k5"
	first := servers.Shard{Epoch: []uint64{1, 1}}
	atKey := servers.Shard{Start: key, Epoch: []uint64{1, 1}}
	for _, shard := range []servers.Shard{
		first,
		atKey,
		{Start: fillerPrefix(first, key) + "/02", Epoch: []uint64{1, 2}},
		{Start: key, End: fillerPrefix(atKey, key) + "/00", Epoch: []uint64{1, 2}},
	} {
		f, c := newFake(t, func(putRequest) (rawResponse, error) { return rawResponse{}, nil })
		change := servers.ShardChange{Role: servers.SplitShard, Shard: shard, Key: key}
		require.NoError(t, c.ChangeShard(testContext(t), change))
		size := 0
		for _, r := range f.received() {
			require.True(t, region{Start: shard.Start, End: shard.End}.contains(r.Key), r.Key)
			size += len(r.Value)
		}
		require.Greater(t, size, c.regionSize)
	}
}

func TestValueThatFillsARegionIsRefused(t *testing.T) {
	t.Parallel()
	f, c := newFake(t, func(putRequest) (rawResponse, error) { return rawResponse{}, nil })
	require.NoError(t, c.Put(testContext(t), "k", strings.Repeat("v", c.splitSize-1)))
	err := c.Put(testContext(t), "k", strings.Repeat("v", c.splitSize))
	require.ErrorIs(t, err, workloads.ErrNoEffect)
	require.ErrorContains(t, err, "exceeds region_split_size")
	require.Len(t, f.received(), 1)
}
