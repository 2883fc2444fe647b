package interop

import (
	"context"
	"encoding/hex"
	"fmt"
	"hash/crc64"
	"math/rand/v2"
	"reflect"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/tikv/client-go/v2/rawkv"
)

// opTimeout is the timeout for one operation. TiKV's client backs off for seconds after some errors.
const opTimeout = 20 * time.Second

// changesTimeout is the timeout for PD to accept several changes of each kind.
const changesTimeout = 60 * time.Second

// TestRawCallsOneByOne checks the edge cases of individual raw calls through TiKV's client.
func TestRawCallsOneByOne(t *testing.T) {
	t.Parallel()
	c := connect(t)
	ctx, cancel := context.WithTimeout(t.Context(), opTimeout)
	defer cancel()
	key := func(s string) []byte { return []byte("one/" + s) }

	require.NoError(t, c.Put(ctx, key("a"), []byte("1")))
	got, err := c.Get(ctx, key("a"))
	require.NoError(t, err)
	require.Equal(t, "1", string(got))
	got, err = c.Get(ctx, key("absent"))
	require.NoError(t, err)
	require.Nil(t, got)

	t.Log("empty values")
	require.NoError(t, c.Put(ctx, key("empty"), nil))
	got, err = c.Get(ctx, key("empty"))
	require.NoError(t, err)
	require.NotNil(t, got)
	require.Empty(t, got)

	t.Log("unsupported features")
	require.ErrorContains(t, c.PutWithTTL(ctx, key("ttl"), []byte("1"), 60), "TTL is not supported")
	ttl, err := c.GetKeyTTL(ctx, key("a"))
	require.NoError(t, err)
	require.Zero(t, *ttl)
	_, _, err = c.Scan(ctx, key(""), key("z"), 10, rawkv.SetColumnFamily("write"))
	require.ErrorContains(t, err, "unknown column family")
	require.ErrorContains(t, c.Put(ctx, key("big"), make([]byte, 2<<20)), "value")

	t.Log("checksums")
	sum, err := c.Checksum(ctx, key("a"), key("b"))
	require.NoError(t, err)
	crc := crc64.Checksum([]byte("one/a1"), crc64.MakeTable(crc64.ECMA))
	require.Equal(t, rawkv.RawChecksum{Crc64Xor: crc, TotalKvs: 1, TotalBytes: 6}, sum)

	t.Log("compare-and-swap")
	require.NoError(t, c.Delete(ctx, key("cas")), "clean up after an earlier run on the same cluster")
	seen, swapped, err := c.CompareAndSwap(ctx, key("cas"), nil, []byte("1"))
	require.NoError(t, err)
	require.True(t, swapped)
	require.Nil(t, seen)
	seen, swapped, err = c.CompareAndSwap(ctx, key("cas"), []byte("0"), []byte("2"))
	require.NoError(t, err)
	require.False(t, swapped)
	require.Equal(t, "1", string(seen))
}

// TestScanExceedingResponseLimit checks that a scan is not cut short at a store's response
// size limit, since clients treat a short response as the end of the region.
func TestScanExceedingResponseLimit(t *testing.T) {
	t.Parallel()
	c := connect(t)
	within := func(do func(context.Context) error) {
		ctx, cancel := context.WithTimeout(t.Context(), opTimeout)
		defer cancel()
		require.NoError(t, do(ctx))
	}
	const n = 12 // 6 MB, which exceeds a store's response size limit
	var keys, values, found, read [][]byte
	for i := range n {
		keys = append(keys, fmt.Appendf(nil, "large/%02d", i))
		values = append(values, make([]byte, 500_000))
		within(func(ctx context.Context) error { return c.Put(ctx, keys[i], values[i]) })
	}
	within(func(ctx context.Context) (err error) {
		found, _, err = c.Scan(ctx, []byte("large/"), []byte("large0"), 100)
		return err
	})
	require.Equal(t, keys, found)
	within(func(ctx context.Context) (err error) {
		found, _, err = c.ReverseScan(ctx, []byte("large0"), []byte("large/"), n-1)
		return err
	})
	require.Len(t, found, n-1)
	require.Equal(t, keys[1], found[n-2])
	within(func(ctx context.Context) (err error) {
		read, err = c.BatchGet(ctx, keys)
		return err
	})
	require.True(t, reflect.DeepEqual(values, read))
}

// TestRawCallsWhileRegionsChange checks that workers read their own writes while PD splits, merges
// and moves regions. The workers run until each kind of change has succeeded.
func TestRawCallsWhileRegionsChange(t *testing.T) {
	t.Parallel()
	const workers, rounds = 8, 6
	ctx, cancel := context.WithTimeout(t.Context(), changesTimeout)
	defer cancel()
	changed := make(chan struct{})
	var work sync.WaitGroup
	c := connect(t)
	for w := range workers {
		work.Go(func() {
			for round := 0; round < rounds || !closed(changed); round++ {
				if !t.Run(fmt.Sprintf("worker %d round %d", w, round), func(t *testing.T) {
					exerciseRawCalls(t, c, fmt.Sprintf("churn/%d/%d/", w, round%rounds))
				}) {
					return
				}
			}
		})
	}
	missing := changeRegions(ctx, "churn/")
	close(changed)
	work.Wait()
	require.Empty(t, missing, "these changes did not succeed within %v, so they were not tested", changesTimeout)
}

func closed(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}

// changeRegions submits operators, splitting at keys with the given prefix, until each kind has
// been accepted several times. It returns the number of each kind still missing when ctx ended.
func changeRegions(ctx context.Context, prefix string) map[string]int {
	missing := map[string]int{"split-region": 3, "transfer-leader": 3, "merge-region": 3}
	for len(missing) > 0 {
		select {
		case <-ctx.Done():
			return missing
		case <-time.After(30 * time.Millisecond):
		}
		regions, err := running.regions()
		if err != nil || len(regions) == 0 {
			continue
		}
		at := rand.IntN(len(regions))
		r := regions[at]
		what := map[string]any{"region_id": r.ID}
		switch rand.IntN(3) {
		case 0:
			key := fmt.Sprintf("%s%d/%d/%d", prefix, rand.IntN(8), rand.IntN(6), rand.IntN(40))
			what["name"] = "split-region"
			what["policy"] = "usekey"
			what["keys"] = []string{hex.EncodeToString([]byte(key))}
		case 1:
			what["name"] = "transfer-leader"
			what["to_store_id"] = 1 + rand.IntN(stores)
		case 2:
			what["name"] = "merge-region"
			what["source_region_id"] = r.ID
			what["target_region_id"] = regions[max(at-1, 0)].ID
		}
		if running.addOperator(what) != nil {
			continue
		}
		name := what["name"].(string)
		if missing[name]--; missing[name] <= 0 {
			delete(missing, name)
		}
	}
	return missing
}

// exerciseRawCalls exercises every raw call on keys with the given prefix, which no other caller may use.
func exerciseRawCalls(t *testing.T, c *rawkv.Client, prefix string) {
	ctx, cancel := context.WithTimeout(t.Context(), opTimeout)
	defer cancel()
	const n = 40
	var keys, values [][]byte
	for i := range n {
		keys = append(keys, fmt.Appendf(nil, "%s%02d", prefix, i))
		values = append(values, fmt.Appendf(nil, "v%d", i))
	}
	end := []byte(prefix + "~")
	require.NoError(t, c.BatchPut(ctx, keys, values))
	got, err := c.BatchGet(ctx, keys)
	require.NoError(t, err)
	require.Equal(t, values, got)

	found, read, err := c.Scan(ctx, keys[0], end, n)
	require.NoError(t, err)
	require.Equal(t, keys, found)
	require.Equal(t, values, read)
	found, _, err = c.ReverseScan(ctx, end, keys[0], 3)
	require.NoError(t, err)
	require.Equal(t, [][]byte{keys[n-1], keys[n-2], keys[n-3]}, found)

	require.NoError(t, c.Put(ctx, keys[0], []byte("new")))
	seen, swapped, err := c.CompareAndSwap(ctx, keys[0], []byte("new"), []byte("newer"))
	require.NoError(t, err)
	// The client retries a call whose response was lost, and then sees its own value.
	require.True(t, swapped || string(seen) == "newer", "not swapped: found %q", seen)
	one, err := c.Get(ctx, keys[0])
	require.NoError(t, err)
	require.Equal(t, "newer", string(one))

	require.NoError(t, c.Delete(ctx, keys[0]))
	require.NoError(t, c.BatchDelete(ctx, keys[1:10]))
	found, _, err = c.Scan(ctx, keys[0], end, n)
	require.NoError(t, err)
	require.Equal(t, keys[10:], found)
	require.NoError(t, c.DeleteRange(ctx, keys[0], keys[30]))
	found, _, err = c.Scan(ctx, keys[0], end, n)
	require.NoError(t, err)
	require.Equal(t, keys[30:], found)
}
