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
	"ordeal/internal/testutil"
	"ordeal/system/backup"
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
