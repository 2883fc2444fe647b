package kvclient_test

import (
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/internal/kv/proto/kvrpcpb"
	"ordeal/internal/kv/proto/metapb"
	"ordeal/internal/kv/proto/pdpb"
	"ordeal/internal/kv/proto/region"
	"ordeal/internal/testutil"
	"ordeal/system/kvclient"
	"ordeal/world"
)

// longTimeout gives an operation enough time to outlast all injected faults.
var longTimeout = kvclient.Options{OpTimeout: time.Minute}

// putEvery writes every step-th of the 1,000 keys, and returns the keys written.
func putEvery(c *testCluster, step int) (keys []string) {
	var pairs []*kvrpcpb.KvPair
	for i := 0; i < 1000; i += step {
		keys = append(keys, string(key(i)))
		pairs = append(pairs, pairsAt("v", i)...)
	}
	c.run(kvclient.Options{}, func(_ world.Proc, cl *kvclient.Client) {
		for len(pairs) > 0 {
			n, err := cl.BatchPutPart(pairs)
			require.NoError(c.t, err)
			pairs = pairs[n:]
		}
	})
	return keys
}

// TestOperations runs each single-key operation on one key, and checks that an empty value is
// distinct from a missing key.
func TestOperations(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1, 3, key(500))
	c.run(kvclient.Options{}, func(_ world.Proc, cl *kvclient.Client) {
		k := key(1)
		_, found, w, err := cl.Get(k)
		require.NoError(t, err)
		require.False(t, found)
		require.NotZero(t, w.GetRegionId())

		w, err = cl.Put(k, nil)
		require.NoError(t, err)
		require.NotZero(t, w.GetApplyIndex())
		value, found, _, err := cl.Get(k)
		require.NoError(t, err)
		require.True(t, found, "an empty value must count as found")
		require.Empty(t, value)

		// The value is empty: a swap that expects no key fails, and one that expects "" succeeds.
		swapped, seen, seenFound, _, err := cl.CompareAndSwap(k, nil, true, []byte("x"))
		require.NoError(t, err)
		require.False(t, swapped)
		require.True(t, seenFound)
		require.Empty(t, string(seen))
		swapped, _, seenFound, _, err = cl.CompareAndSwap(k, nil, false, []byte("x"))
		require.NoError(t, err)
		require.True(t, swapped)
		require.True(t, seenFound)

		// A conditional delete requires the current value.
		swapped, seen, _, _, err = cl.CompareAndDelete(k, []byte("y"))
		require.NoError(t, err)
		require.False(t, swapped)
		require.Equal(t, "x", string(seen))
		swapped, _, _, _, err = cl.CompareAndDelete(k, []byte("x"))
		require.NoError(t, err)
		require.True(t, swapped)

		// After the delete, a swap that expects no key succeeds.
		swapped, _, seenFound, _, err = cl.CompareAndSwap(k, nil, true, []byte("z"))
		require.NoError(t, err)
		require.True(t, swapped)
		require.False(t, seenFound)
		_, err = cl.Delete(k)
		require.NoError(t, err)
		_, found, _, err = cl.Get(k)
		require.NoError(t, err)
		require.False(t, found)
	})
}

// TestAdmin splits and merges a region, transfers its leadership and adds a peer. Requests that
// name a stale region or a missing peer must fail with ErrNotExecuted.
func TestAdmin(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1, 4, key(500))
	c.run(kvclient.Options{}, func(p world.Proc, cl *kvclient.Client) {
		// settle is long enough for a change to complete and be reported to PD.
		const settle = 300 * time.Millisecond
		stores, err := cl.Stores()
		require.NoError(t, err)
		require.Len(t, stores, 4)
		halves, err := cl.Split(key(250))
		require.NoError(t, err)
		require.Len(t, halves, 2)
		require.Equal(t, key(250), halves[0].GetEndKey())
		require.Equal(t, key(250), halves[1].GetStartKey())
		p.Sleep(settle)
		regions, err := cl.Regions()
		require.NoError(t, err)
		require.Len(t, regions, 3)
		r, _, err := cl.LocateRegion(key(300))
		require.NoError(t, err)
		require.Equal(t, halves[1].GetId(), r.GetId())

		require.NoError(t, cl.Merge(halves[0], r))
		p.Sleep(settle)
		_, err = cl.Put(key(100), []byte("in the merged region"))
		require.NoError(t, err)
		merged, leader, err := cl.LocateRegion(key(100))
		require.NoError(t, err)
		require.Equal(t, r.GetId(), merged.GetId())
		require.ErrorIs(t, cl.Merge(halves[0], merged), kvclient.ErrNotExecuted, "the source region no longer exists")

		peers := merged.GetPeers()
		to := peers[slices.IndexFunc(peers, func(m *metapb.Peer) bool { return m.GetId() != leader.GetId() })]
		require.NoError(t, cl.TransferLeader(merged, to))
		p.Sleep(settle)
		id, err := cl.AllocID()
		require.NoError(t, err)
		spare := stores[slices.IndexFunc(stores, func(s *metapb.Store) bool {
			return region.FindPeer(merged, s.GetId()) == nil
		})]
		added := &metapb.Peer{Id: id, StoreId: spare.GetId()}
		_, _, err = cl.Status(merged, added)
		require.ErrorIs(t, err, kvclient.ErrNotExecuted, "the store has no such peer yet")
		grown, err := cl.ChangePeer(merged, pdpb.ConfChangeType_AddNode, added)
		require.NoError(t, err)
		require.Len(t, grown.GetPeers(), 4)
		status, reported, err := cl.Status(grown, to)
		require.NoError(t, err)
		require.Equal(t, to.GetId(), status.GetLeader().GetId())
		require.Equal(t, grown.GetRegionEpoch().GetConfVer(), reported.GetRegionEpoch().GetConfVer())

		_, err = cl.Split(key(300))
		require.NoError(t, err)
		_, err = cl.ChangePeer(grown, pdpb.ConfChangeType_RemoveNode, leader)
		require.ErrorIs(t, err, kvclient.ErrNotExecuted, "the region's epoch has changed")
	})
}

// TestScan checks scans across moving region boundaries.
func TestScan(t *testing.T) {
	t.Parallel()
	for seed := range testutil.Size[uint64](8, 30) {
		c := newCluster(t, seed, 4, key(300), key(600))
		want := putEvery(c, 7)
		c.faults = faults{topologyChange: 0.2}
		c.run(longTimeout, func(p world.Proc, cl *kvclient.Client) {
			for range 60 {
				from, to := p.Rand().IntN(1000), p.Rand().IntN(1000)
				if from >= to {
					continue
				}
				limit := 1 + p.Rand().IntN(200)
				pairs, positions, err := cl.Scan(key(from), key(to), limit)
				require.NoError(t, err)
				require.Equal(t, keysInRange(want, string(key(from)), string(key(to)), limit), keysOf(pairs),
					"seed %d", seed)
				require.NotEmpty(t, positions)
			}
			c.faults = faults{}
			p.Sleep(5 * time.Second) // let merges complete
			pairs, positions, err := cl.Scan(nil, nil, len(want)+1)
			require.NoError(t, err)
			require.Equal(t, want, keysOf(pairs))
			require.Len(t, positions, len(c.Regions()))
		})
	}
}

// TestScanResetsBackoffPerRegion checks that a scan's retries in one region do not increase its backoff
// in the next.
func TestScanResetsBackoffPerRegion(t *testing.T) {
	t.Parallel()
	const regions = 80
	var splitKeys [][]byte
	for i := 1; i < regions; i++ {
		splitKeys = append(splitKeys, key(i))
	}
	c := newCluster(t, 1, 3, splitKeys...)
	c.run(kvclient.Options{}, func(p world.Proc, cl *kvclient.Client) {
		for range 2 {
			began := p.Now()
			_, positions, err := cl.Scan(nil, nil, 10)
			require.NoError(t, err)
			require.Len(t, positions, regions)
			require.Less(t, p.Now().Sub(began), time.Second)
			for _, r := range c.Regions() {
				require.NoError(t, c.TransferLeader(p, r.ID, r.Leader%3+1))
			}
			p.Sleep(time.Second)
		}
	})
}

// TestScanOfLargeValues checks that a scan continues when a store reaches its response size limit
// in the middle of a region.
func TestScanOfLargeValues(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1, 3, key(5))
	c.run(kvclient.Options{}, func(_ world.Proc, cl *kvclient.Client) {
		var want []string
		for i := range 14 {
			want = append(want, string(key(i)))
			_, err := cl.Put(key(i), make([]byte, region.MaxValueSize))
			require.NoError(t, err)
		}
		pairs, positions, err := cl.Scan(key(0), nil, 100)
		require.NoError(t, err)
		require.Equal(t, want, keysOf(pairs))
		require.Len(t, positions, 2+3)
		pairs, positions, err = cl.Scan(key(0), append(key(3), 0), 100)
		require.NoError(t, err)
		require.Equal(t, want[:4], keysOf(pairs))
		require.Len(t, positions, 1, "a pair at the end of the range must end the scan")
	})
}

func keysInRange(keys []string, from, to string, limit int) []string {
	in := []string{}
	for _, k := range keys {
		if from <= k && k < to && len(in) < limit {
			in = append(in, k)
		}
	}
	return in
}

func keysOf(pairs []*kvrpcpb.KvPair) []string {
	keys := []string{}
	for _, p := range pairs {
		keys = append(keys, string(p.GetKey()))
	}
	return keys
}

// TestOutcomes compares reported outcomes with the applied writes: a success was applied exactly
// once, ErrNotExecuted never, and ErrOutcomeUnknown at most once.
func TestOutcomes(t *testing.T) {
	t.Parallel()
	reported := map[string]int{}
	for seed := range testutil.Size[uint64](3, 20) {
		c := newCluster(t, seed, 5, key(250), key(500), key(750))
		c.faults = faults{topologyChange: 0.02, busy: 0.1, lost: 0.04, late: 0.02, undetermined: 0.01}
		outcomes := map[string]error{}
		written := 0
		write := func(p world.Proc, cl *kvclient.Client) {
			for written < 800 {
				written++
				value := fmt.Sprint(written)
				_, outcomes[value] = cl.Put(randomKey(p.Rand()), []byte(value))
			}
		}
		c.run(kvclient.Options{CallTimeout: 100 * time.Millisecond, OpTimeout: time.Second}, write, write, write, write)
		require.Empty(t, c.WaitQuiescent(time.Minute))
		for value, err := range outcomes {
			n := len(c.applied[value])
			switch {
			case err == nil:
				reported["done"]++
				require.Equal(t, 1, n, "seed %d, %s", seed, value)
			case errors.Is(err, kvclient.ErrOutcomeUnknown):
				reported[fmt.Sprintf("unknown, applied %d times", n)]++
				require.LessOrEqual(t, n, 1, "seed %d, %s: %v", seed, value, err)
			default:
				require.ErrorIs(t, err, kvclient.ErrNotExecuted)
				reported["not executed"]++
				require.Zero(t, n, "seed %d, %s: %v", seed, value, err)
			}
		}
	}
	t.Log(reported)
	require.Greater(t, reported["done"], 1_500)
	require.NotZero(t, reported["not executed"])
	require.NotZero(t, reported["unknown, applied 0 times"])
	require.NotZero(t, reported["unknown, applied 1 times"])
}

// TestSlowPD checks that a write is not sent if routing it has left too little time for a response.
func TestSlowPD(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1, 3)
	// applies to both the region and the store lookup
	c.faults = faults{pdDelay: 490 * time.Millisecond}
	c.run(kvclient.Options{OpTimeout: time.Second}, func(_ world.Proc, cl *kvclient.Client) {
		_, err := cl.Put(key(1), []byte("v"))
		require.ErrorIs(t, err, kvclient.ErrNotExecuted)
		require.ErrorContains(t, err, "left for the next request")
		require.Empty(t, c.applied)
	})
}

// TestSameSeedSameRun checks that a client uses no randomness other than its Proc's.
func TestSameSeedSameRun(t *testing.T) {
	t.Parallel()
	run := func() (results []string) {
		c := newCluster(t, 7, 5, key(500))
		c.faults = faults{topologyChange: 0.1, busy: 0.1, lost: 0.05, late: 0.05}
		c.run(kvclient.Options{}, func(p world.Proc, cl *kvclient.Client) {
			for range 100 {
				w, err := cl.Put(randomKey(p.Rand()), []byte("v"))
				results = append(results, fmt.Sprint(p.Now(), w.GetRegionId(), w.GetApplyIndex(), err))
			}
		})
		return results
	}
	require.Equal(t, run(), run())
}
