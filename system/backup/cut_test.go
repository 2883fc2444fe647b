package backup_test

import (
	"errors"
	"fmt"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/cluster"
	"ordeal/cluster/clustertest"
	"ordeal/internal/kv/proto/ordealpb"
	"ordeal/internal/kv/proto/region"
	"ordeal/internal/kv/proto/wire"
	"ordeal/internal/testutil"
	"ordeal/system/backup"
	"ordeal/system/kvclient"
	"ordeal/world"
)

// chain is a client that writes a rising counter to each of its keys in turn.
type chain struct {
	keys [][]byte
	// done is the last number that all keys have.
	done int
	// slowest is the longest time that a write took.
	slowest time.Duration
	stopped bool
}

// startChains starts writers, and waits until each has written all its keys.
func startChains(c *clustertest.Simulated, p world.Proc) (chains []*chain) {
	for i := range 4 {
		ch := &chain{keys: [][]byte{key(i), key(keys - 1 - i), key(keys/2 + i)}}
		chains = append(chains, ch)
		c.World.Go(cluster.FirstClient+1+world.NodeID(i), "chain", func(p world.Proc) {
			client := c.Client(p)
			for ; !ch.stopped; ch.done++ {
				for _, k := range ch.keys {
					began := p.Now()
					// A swap whose outcome is unknown cannot undo a later one.
					for old, next := counter(ch.done), counter(ch.done+1); ; {
						swapped, seen, _, _, err := client.CompareAndSwap(k, old, ch.done == 0, next)
						if err == nil && (swapped || string(seen) == string(next)) {
							break
						}
					}
					ch.slowest = max(ch.slowest, p.Now().Sub(began))
				}
			}
		})
		for ch.done == 0 {
			p.Sleep(10 * time.Millisecond)
		}
	}
	return chains
}

func counter(n int) []byte {
	if n == 0 {
		return nil
	}
	return []byte(strconv.Itoa(n))
}

// checkCut makes a backup, and requires that it shows each chain at one instant after its start.
func checkCut(t *testing.T, j *backup.Job, chains []*chain, triesMax int) {
	var before []int
	for _, ch := range chains {
		before = append(before, ch.done)
	}
	j.Dir = t.TempDir()
	_, err := j.Backup(t.Context(), nil, nil)
	for tries := 1; tries < triesMax && errors.Is(err, backup.ErrStalled); tries++ {
		_, err = j.Backup(t.Context(), nil, nil)
	}
	require.NoError(t, err)
	for i, ch := range chains {
		var values []int
		for _, k := range ch.keys {
			n, err := strconv.Atoi(string(backup.ValueIn(t, j.Dir, k)))
			require.NoError(t, err)
			values = append(values, n)
		}
		require.IsNonIncreasing(t, values)
		last := values[len(values)-1]
		require.LessOrEqual(t, values[0]-last, 1, values)
		require.GreaterOrEqual(t, last, before[i])
	}
}

func TestBackupOfManyRegionsIsOneCut(t *testing.T) {
	t.Parallel()
	var splitKeys [][]byte
	for i := 25; i < keys; i += 25 {
		splitKeys = append(splitKeys, key(i))
	}
	c := newCluster(t, 1, 3, splitKeys...)
	runJob(t, c, func(j *backup.Job) {
		chains := startChains(c, j.Proc)
		for range 5 {
			checkCut(t, j, chains, 1)
		}
		for _, ch := range chains {
			ch.stopped = true
			require.Less(t, ch.slowest, time.Second)
		}
	})
}

func TestBackupUnderFaultsIsOneCut(t *testing.T) {
	t.Parallel()
	for seed := range testutil.Seeds[uint64](2, 20) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			t.Parallel()
			c := newCluster(t, seed, 4, key(300), key(1500))
			runJob(t, c, func(j *backup.Job) {
				chains := startChains(c, j.Proc)
				withFaults(t, c, j.Proc, func() {
					for range 2 {
						checkCut(t, j, chains, 5) // lost messages can outlast every hold for a while
					}
				})
			})
		})
	}
}

// withCalls gives j a raw client whose calls to stores pass through intercept.
func withCalls(j *backup.Job, intercept interceptor) {
	caller := interceptingCaller{Caller: kvclient.ProcCaller(j.Proc), intercept: intercept}
	j.Client = kvclient.NewCaller(caller, []world.Addr{{Node: cluster.PDNode}}, kvclient.Options{})
}

// cutOf returns the step of a cut that a call requests and its store, or nil.
func cutOf(call wire.Call) (step *ordealpb.CutRequest, store uint64) {
	admin, _ := call.(*ordealpb.AdminRequest)
	return admin.GetCut(), admin.GetContext().GetPeer().GetStoreId()
}

// TestNoIdleRegionIsListedDuringTheHold checks that the traffic for which writes wait does not grow with
// the regions. The cluster has more regions than one response lists.
func TestNoIdleRegionIsListedDuringTheHold(t *testing.T) {
	t.Parallel()
	var splitKeys [][]byte
	for i := 4; i < keys; i += 4 {
		splitKeys = append(splitKeys, key(i))
	}
	runJob(t, newCluster(t, 1, 3, splitKeys...), func(j *backup.Job) {
		_, err := kv(j).Put(key(keys), []byte("v"))
		require.NoError(t, err)
		j.Proc.Sleep(5 * time.Second) // all regions elect a leader
		listed := map[ordealpb.CutRequest_Step]int{}
		isReleased := false
		withCalls(j, func(call wire.Call, send sender) (*ordealpb.Response, error) {
			resp, err := send()
			if step, _ := cutOf(call); step != nil {
				isReleased = isReleased || step.GetStep() == ordealpb.CutRequest_RELEASE
				replicas := len(resp.GetAdmin().GetCut().GetReplicas())
				require.True(t, isReleased || replicas == 0, "%v lists %d replicas", step.GetStep(), replicas)
				listed[step.GetStep()] += replicas
			}
			return resp, err
		})
		m, err := j.Backup(t.Context(), nil, nil)
		require.NoError(t, err)
		require.EqualValues(t, 1, m.Pairs)
		require.Equal(t, 3*(len(splitKeys)+1), listed[ordealpb.CutRequest_LIST])
	})
}

// TestBackupDuringUpgrade imitates the stores of earlier builds.
func TestBackupDuringUpgrade(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1, 3, key(300), key(1500))
	runJob(t, c, func(j *backup.Job) {
		chains := startChains(c, j.Proc)
		for oldStores := range uint64(4) {
			withCalls(j, func(call wire.Call, send sender) (*ordealpb.Response, error) {
				if step, store := cutOf(call); step != nil {
					step.Brief = store > oldStores // the others always list all replicas
				}
				return send()
			})
			checkCut(t, j, chains, 1)
		}

		withCalls(j, func(call wire.Call, send sender) (*ordealpb.Response, error) {
			if step, store := cutOf(call); step != nil && store != 1 {
				return wire.RejectRequest(wire.Wrap(&ordealpb.Request{}, call), region.RegionNotFound(0), ""), nil
			}
			return send()
		})
		j.Dir = t.TempDir()
		j.OnRetry = func(stall backup.Stall) error { return fmt.Errorf("retried after: %v", stall.Err) }
		_, err := j.Backup(t.Context(), nil, nil)
		require.ErrorIs(t, err, kvclient.ErrOlderBuild)
		require.ErrorContains(t, err, "store 2 runs an older build")
	})
}

// TestWriteAfterTheViewSpoilsTheCut ends the hold early, so that a write falls between the last two
// rounds.
func TestWriteAfterTheViewSpoilsTheCut(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1, 3)
	runJob(t, c, func(j *backup.Job) {
		other := kv(j)
		withCalls(j, func(call wire.Call, send sender) (*ordealpb.Response, error) {
			if step, _ := cutOf(call); step.GetStep() == ordealpb.CutRequest_PROBE && step.GetAttempt() > 0 {
				_, err := other.Put(key(0), []byte("v")) // it outlasts the hold
				require.NoError(t, err)
			}
			return send()
		})
		j.OnRetry = func(stall backup.Stall) error { return stall.Err }
		_, err := j.Backup(t.Context(), nil, nil)
		require.ErrorContains(t, err, "kept changing")
	})
}
