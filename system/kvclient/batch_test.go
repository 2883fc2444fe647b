package kvclient_test

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/cluster"
	"ordeal/internal/kv/proto/kvrpcpb"
	"ordeal/internal/kv/proto/ordealpb"
	"ordeal/internal/kv/proto/region"
	"ordeal/internal/kv/proto/wire"
	"ordeal/internal/kv/version"
	"ordeal/internal/testutil"
	"ordeal/system/kvclient"
	"ordeal/world"
)

func pairsAt(value string, at ...int) []*kvrpcpb.KvPair {
	var pairs []*kvrpcpb.KvPair
	for _, i := range at {
		pairs = append(pairs, &kvrpcpb.KvPair{Key: key(i), Value: []byte(value)})
	}
	return pairs
}

func TestBatches(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1, 3, key(500))
	c.run(kvclient.Options{}, func(_ world.Proc, cl *kvclient.Client) {
		w, err := cl.BatchPut(pairsAt("x", 1, 3, 2))
		require.NoError(t, err)
		require.NotZero(t, w.GetRegionId())
		_, err = cl.Put(key(600), nil)
		require.NoError(t, err)
		values, positions, err := cl.BatchGet([][]byte{key(600), key(3), key(4), key(1), key(3)})
		require.NoError(t, err)
		require.Len(t, positions, 2, "want one position per region")
		x := kvclient.Value{Value: []byte("x"), Found: true}
		require.Equal(t, []kvclient.Value{{Found: true}, x, {}, x, x}, values)

		_, err = cl.BatchPut(pairsAt("y", 1, 600))
		require.ErrorIs(t, err, kvclient.ErrSpansRegions)
		require.ErrorIs(t, err, kvclient.ErrNotExecuted)
		require.ErrorContains(t, err, "k600 is outside r", "the error must name the region's range")
		require.ErrorContains(t, err, ",k500)")
		require.Empty(t, c.applied["y"])
		_, err = cl.Split(key(2))
		require.NoError(t, err)
		_, err = cl.BatchPut(pairsAt("y", 1, 3))
		require.ErrorIs(t, err, kvclient.ErrSpansRegions)
		require.Empty(t, c.applied["y"])
	})
}

// rejectingCaller is the Caller of a cluster whose stores reject all admin requests.
type rejectingCaller struct {
	kvclient.Caller
	// version is the cluster version that PD reports. If it is 0, PD does not respond to that request.
	version version.Version
}

func (c rejectingCaller) CallStore(to world.Addr, call wire.Call, timeout time.Duration) (*ordealpb.Response, error) {
	if _, isAdmin := call.(*ordealpb.AdminRequest); isAdmin {
		return wire.Wrap(&ordealpb.Response{}, &ordealpb.AdminResponse{Error: "some reason"}), nil
	}
	return c.Caller.CallStore(to, call, timeout)
}

func (c rejectingCaller) CallPD(
	to world.Addr, req *ordealpb.PDRequest, timeout time.Duration,
) (*ordealpb.PDResponse, error) {
	resp, err := c.Caller.CallPD(to, req, timeout)
	if versions := resp.GetVersions(); versions != nil {
		if c.version == 0 {
			return nil, world.ErrRefused
		}
		versions.Cluster = &ordealpb.ClusterVersion{Version: uint32(c.version)}
	}
	return resp, err
}

// TestPutMissingFallsBackOnlyAtOldVersions checks that a rejection reaches the caller, unless the
// cluster version admits a store that lacks the request.
func TestPutMissingFallsBackOnlyAtOldVersions(t *testing.T) {
	t.Parallel()
	newCluster(t, 1, 3).run(kvclient.Options{}, func(p world.Proc, cl *kvclient.Client) {
		putAt := func(v version.Version) (done int, err error) {
			caller := rejectingCaller{Caller: kvclient.ProcCaller(p), version: v}
			rejected := kvclient.NewCaller(caller, []world.Addr{{Node: cluster.PDNode}}, kvclient.Options{})
			return rejected.PutMissingPart(pairsAt("x", 1, 2))
		}
		requireValues := func(want ...kvclient.Value) {
			values, _, err := cl.BatchGet([][]byte{key(1), key(2)})
			require.NoError(t, err)
			require.Equal(t, want, values)
		}

		for _, v := range []version.Version{version.V6, 0} {
			_, err := putAt(v)
			require.ErrorIs(t, err, kvclient.ErrNotExecuted)
			require.ErrorContains(t, err, "rejected: some reason")
			requireValues(kvclient.Value{}, kvclient.Value{})
		}

		done, err := putAt(version.V5)
		require.NoError(t, err)
		require.Equal(t, 1, done)
		requireValues(kvclient.Value{Value: []byte("x"), Found: true}, kvclient.Value{})
	})
}

// TestInvalidArguments checks that single-key, batch and range calls return ErrInvalid for empty or
// oversized arguments, inverted ranges and a zero limit.
func TestInvalidArguments(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1, 3)
	long := make([]byte, region.MaxKeySize+1)
	large := make([]byte, region.MaxValueSize+1)
	c.run(kvclient.Options{}, func(_ world.Proc, cl *kvclient.Client) {
		many := make([]*kvrpcpb.KvPair, region.BatchPairsMax+1)
		var heavy []*kvrpcpb.KvPair
		for i := range region.BatchBytesMax / region.MaxValueSize {
			heavy = append(heavy, &kvrpcpb.KvPair{Key: key(i), Value: make([]byte, region.MaxValueSize)})
		}
		for what, do := range map[string]func() error{
			"get": func() error {
				_, _, _, err := cl.Get(nil)
				return err
			},
			"get long": func() error {
				_, _, _, err := cl.Get(long)
				return err
			},
			"put": func() error {
				_, err := cl.Put(nil, nil)
				return err
			},
			"put large": func() error {
				_, err := cl.Put(key(1), large)
				return err
			},
			"delete": func() error {
				_, err := cl.Delete(nil)
				return err
			},
			"cas": func() error {
				_, _, _, _, err := cl.CompareAndSwap(nil, nil, true, nil)
				return err
			},
			"cas large": func() error {
				_, _, _, _, err := cl.CompareAndSwap(key(1), large, false, nil)
				return err
			},
			"cad": func() error {
				_, _, _, _, err := cl.CompareAndDelete(nil, nil)
				return err
			},
			"batch get": func() error {
				_, _, err := cl.BatchGet([][]byte{key(1), {}})
				return err
			},
			"batch get none": func() error {
				_, _, err := cl.BatchGet(nil)
				return err
			},
			"batch put": func() error {
				_, err := cl.BatchPut([]*kvrpcpb.KvPair{{}})
				return err
			},
			"batch put none": func() error {
				_, err := cl.BatchPut(nil)
				return err
			},
			"batch put many": func() error {
				_, err := cl.BatchPut(many)
				return err
			},
			"batch put heavy": func() error {
				_, err := cl.BatchPut(heavy)
				return err
			},
			"delete range": func() error {
				_, _, err := cl.DeleteRange(key(2), key(1))
				return err
			},
			"scan": func() error {
				_, _, err := cl.Scan(key(1), nil, 0)
				return err
			},
			"reverse scan": func() error {
				_, _, err := cl.ReverseScan(long, nil, 1)
				return err
			},
		} {
			require.ErrorIs(t, do(), kvclient.ErrInvalid, what)
		}
	})
}

// TestReverseScan checks reverse scans across moving region boundaries, from both leaders and
// followers.
func TestReverseScan(t *testing.T) {
	t.Parallel()
	for seed := range testutil.Size[uint64](8, 20) {
		c := newCluster(t, seed, 4, key(300), key(600))
		want := putEvery(c, 7)
		c.faults = faults{topologyChange: 0.2, notReady: 0.1}
		opts := longTimeout
		opts.ReadFrom = kvclient.ReadFrom(seed % 2)
		c.run(opts, func(p world.Proc, cl *kvclient.Client) {
			for range 40 {
				from, to := p.Rand().IntN(1000), p.Rand().IntN(1000)
				if from >= to {
					continue
				}
				limit := 1 + p.Rand().IntN(200)
				pairs, positions, err := cl.ReverseScan(key(from), key(to), limit)
				require.NoError(t, err)
				in := keysInRange(want, string(key(from)), string(key(to)), len(want))
				slices.Reverse(in)
				require.Equal(t, in[:min(limit, len(in))], keysOf(pairs), "seed %d", seed)
				require.NotEmpty(t, positions)
			}
			pairs, _, err := cl.ReverseScan(nil, nil, len(want))
			require.NoError(t, err)
			got := keysOf(pairs)
			slices.Reverse(got)
			require.Equal(t, want, got)
		})
	}
}

func TestDeleteRangeWithTimeoutPerRegion(t *testing.T) {
	t.Parallel()
	var splitKeys [][]byte
	for i := range 200 {
		splitKeys = append(splitKeys, key(i+1))
	}
	for _, perRegion := range []bool{false, true} {
		options := kvclient.Options{OpTimeout: 50 * time.Millisecond, TimeoutPerRegion: perRegion}
		newCluster(t, 1, 4, splitKeys...).run(options, func(_ world.Proc, cl *kvclient.Client) {
			_, _, err := cl.DeleteRange(nil, nil)
			require.Equal(t, perRegion, err == nil, "%v", err)
		})
	}
}

// TestDeleteRange checks that DeleteRange works across region boundaries and reports its progress
// correctly.
func TestDeleteRange(t *testing.T) {
	t.Parallel()
	counts := map[string]int{}
	c := newCluster(t, 1, 4, key(300), key(600))
	for round := range 60 {
		all := putEvery(c, 50)
		c.run(kvclient.Options{}, func(p world.Proc, cl *kvclient.Client) {
			c.faults = faults{topologyChange: 0.1, busy: 0.3, lost: 0.05, undetermined: 0.05}
			from, to := key(130), key(820)
			done, positions, err := cl.DeleteRange(from, to)
			switch {
			case err == nil:
				counts["done"]++
				require.Equal(t, to, done)
				require.NotEmpty(t, positions)
			case errors.Is(err, kvclient.ErrOutcomeUnknown):
				counts["unknown"]++
			default:
				require.ErrorIs(t, err, kvclient.ErrNotExecuted)
				done = from
			}
			c.faults = faults{}
			p.Sleep(time.Second)
			left, _, scanErr := cl.Scan(nil, nil, len(all))
			require.NoError(t, scanErr)
			for i := 0; i < 1000; i += 50 {
				found := slices.Contains(keysOf(left), string(key(i)))
				switch {
				case bytes.Compare(key(i), from) < 0, bytes.Compare(key(i), to) >= 0:
					require.True(t, found, "round %d: key %d outside the range was deleted", round, i)
				case bytes.Compare(key(i), done) < 0:
					require.False(t, found, "round %d: key %d was not deleted", round, i)
				case !errors.Is(err, kvclient.ErrOutcomeUnknown):
					require.Equal(t, err != nil, found, "round %d: key %d", round, i)
				}
			}
		})
	}
	require.NotZero(t, counts["done"], fmt.Sprint(counts))
	require.NotZero(t, counts["unknown"], fmt.Sprint(counts))
}
