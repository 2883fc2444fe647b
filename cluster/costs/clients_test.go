package costs_test

import (
	"context"
	"fmt"
	"time"

	"ordeal/cluster"
	"ordeal/system/kvclient"
	"ordeal/world"
)

const (
	// smallValue is the default size of a value, in bytes.
	smallValue = 16
	// loadPause is the time between two rounds of the client of start-load.
	loadPause = 50 * time.Millisecond
)

// clientWork counts the operations that have succeeded.
type clientWork struct {
	operations int
	// bytes is the size of the values that were written.
	bytes int
}

// regionPrefix returns the prefix of the keys in the initial region with the given index.
func regionPrefix(index int) string { return fmt.Sprintf("k%03d", index) }

// key returns the key with the given index. Consecutive keys are in consecutive initial regions.
func (s *script) key(index int) string {
	regions := len(s.cfg.SplitKeys) + 1
	return fmt.Sprintf("%s-%04d", regionPrefix(index%regions), index/regions)
}

// randomValue returns a value of the given size that tables cannot compress.
func randomValue(p world.Proc, size int) string {
	value := make([]byte, size)
	rng := p.Rand()
	for i := range value {
		value[i] = byte(rng.Uint32())
	}
	return string(value)
}

// sendOperations sends n operations one after another, each of which must succeed. The operations
// cycle through the given number of keys, which is n by default. Reads go to leaders, unless the
// command has the argument any-replica.
func (s *script) sendOperations() {
	n := s.arg("n", 1)
	keys, size := s.arg("keys", n), s.arg("size", smallValue)
	from := kvclient.Leader
	if s.flag("any-replica") {
		from = kvclient.AnyReplica
	}
	s.do(cluster.FirstClient, func(p world.Proc) (err error) {
		ctx, kv := context.Background(), s.sim.KV(p, from)
		for i := range n {
			key := s.key(i % keys)
			switch s.d.Cmd {
			case "put":
				err = kv.Put(ctx, key, randomValue(p, size))
				s.served.bytes += size
			case "get":
				_, err = kv.Get(ctx, key)
			case "delete":
				err = kv.Delete(ctx, key)
			}
			if err != nil {
				return fmt.Errorf("key %s: %w", key, err)
			}
			s.served.operations++
		}
		return nil
	})
}

// requestTimestamps requests n timestamps, each of which PD must grant.
func (s *script) requestTimestamps() {
	n, pause := s.arg("n", 1), time.Duration(s.arg("ms", 0))*time.Millisecond
	s.do(cluster.FirstClient, func(p world.Proc) error {
		client := s.sim.Client(p)
		for range n {
			if _, err := client.Timestamp(); err != nil {
				return err
			}
			s.served.operations++
			p.Sleep(pause)
		}
		return nil
	})
}

// startLoad starts a client that writes and reads the keys in turn. Its operations may fail, since
// the script may inject faults meanwhile.
func (s *script) startLoad() {
	keys := s.arg("keys", 1)
	s.isLoaded = true
	s.world.Go(cluster.FirstClient, "load", func(p world.Proc) {
		ctx, kv := context.Background(), s.sim.KV(p, kvclient.AnyReplica)
		for i := 0; s.isLoaded; i++ {
			key := s.key(i % keys)
			if kv.Put(ctx, key, randomValue(p, smallValue)) == nil {
				s.served.operations++
				s.served.bytes += smallValue
			}
			if _, err := kv.Get(ctx, key); err == nil {
				s.served.operations++
			}
			p.Sleep(loadPause)
		}
	})
}
