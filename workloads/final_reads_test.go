package workloads_test

import (
	"context"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/checker"
	"ordeal/workloads"
	"ordeal/world"
	"ordeal/world/sim"
)

func TestFinalReadsShareARateLimit(t *testing.T) {
	t.Parallel()
	const readers, keysPerReader, interval = 20, 20, 200 * time.Millisecond
	sw := sim.New(sim.Config{Seed: 1, Net: sim.DefaultNet()})
	defer sw.Close()
	cluster := startCluster(t, sw, nil)
	var servedAt world.Time
	read := func(_ *workloads.Ctx, key string) bool {
		if key == "broken" || sw.Now().Sub(servedAt) < interval {
			return false
		}
		servedAt = sw.Now()
		return true
	}

	var unread []string
	shared, reading := workloads.NewKeySet(), readers
	for id := range readers {
		keys := slices.Repeat([]string{"intact"}, keysPerReader)
		if id == 0 {
			keys = []string{"broken"}
		}
		cluster.Go(id, func(p world.Proc, _ workloads.KV) {
			c := &workloads.Ctx{Proc: p, Keys: shared, Final: read, Knobs: workloads.Knobs{FinalWithin: 30 * time.Second}}
			left := workloads.FinalReads(c, keys, workloads.FinalProgress{})
			unread = append(unread, left...)
			reading--
		})
	}
	require.True(t, sw.RunWhile(func() bool { return reading > 0 }, sw.Now().Add(time.Hour)))
	require.Equal(t, []string{"broken"}, unread)
}

func TestFinalReadsRepeatARefusedKey(t *testing.T) {
	t.Parallel()
	sw := sim.New(sim.Config{Seed: 1, Net: sim.DefaultNet()})
	defer sw.Close()
	var asked string
	read := func(c *workloads.Ctx, key string) bool {
		c.Proc.Sleep(time.Second)
		asked += key
		return len(asked)%2 == 0
	}
	reading := true
	startCluster(t, sw, nil).Go(0, func(p world.Proc, _ workloads.KV) {
		c := &workloads.Ctx{Proc: p, Keys: workloads.NewKeySet(), Final: read}
		workloads.FinalReads(c, []string{"a", "b", "c", "d", "e", "f"}, workloads.FinalProgress{})
		reading = false
	})
	require.True(t, sw.RunWhile(func() bool { return reading }, sw.Now().Add(time.Hour)))
	require.Equal(t, "aabbccddeeff", asked)
}

// redirectingClient counts its reads. Its node serves them itself from the read with the number servesFrom.
type redirectingClient struct {
	workloads.KV
	proc              world.Proc
	node              uint64
	reads, servesFrom int
}

func (c *redirectingClient) Node() uint64             { return c.node }
func (c *redirectingClient) RedirectedToLeader() bool { return c.reads < c.servesFrom }

func (c *redirectingClient) Get(context.Context, string) (workloads.Value, error) {
	c.proc.Sleep(time.Millisecond)
	c.reads++
	return workloads.Value{}, nil
}

func TestFinalReadsOmitRepeatedRedirects(t *testing.T) {
	t.Parallel()
	const keyCount, never = 100, 1000
	var keys []string
	for i := range keyCount {
		keys = append(keys, strconv.Itoa(i))
	}
	for name, test := range map[string]struct{ servesFrom, reads []int }{
		"one leader":               {servesFrom: []int{0, never, never}, reads: []int{100, 14, 14}},
		"leader without clients":   {servesFrom: []int{never, never}, reads: []int{100, 100}},
		"two nodes serve":          {servesFrom: []int{0, 0, never}, reads: []int{100, 100, 100}},
		"follower begins to serve": {servesFrom: []int{0, 9}, reads: []int{100, 92}},
	} {
		sw := sim.New(sim.Config{Seed: 1, Net: sim.DefaultNet()})
		cluster := startCluster(t, sw, nil)
		shared, reads := workloads.NewKeySet(), make([]int, len(test.reads))
		for id, servesFrom := range test.servesFrom {
			cluster.Go(id, func(p world.Proc, _ workloads.KV) {
				client := &redirectingClient{proc: p, node: uint64(id + 1), servesFrom: servesFrom}
				c := &workloads.Ctx{Proc: p, Client: client, Keys: shared, Rec: checker.NewRecorder(id)}
				workloads.FinalReads(c, keys, workloads.FinalProgress{})
				reads[id] = client.reads
			})
		}
		sw.RunWhile(func() bool { return slices.Contains(reads, 0) }, sw.Now().Add(time.Hour))
		sw.Close()
		require.Equal(t, test.reads, reads, name)
	}
}
