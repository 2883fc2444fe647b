package workloads_test

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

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
