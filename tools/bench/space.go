package main

import (
	"context"
	"fmt"
	"io/fs"
	"path/filepath"
	"time"

	"ordeal/internal/load"
)

const (
	// spaceKeys is the number of keys that a space scenario writes.
	spaceKeys = 40_000
	// spaceValueBytes is the size of each value.
	spaceValueBytes = 4 << 10
	// spaceRounds is the number of times that each key is written.
	spaceRounds = 3
	// restTime is how long the stores are idle before their resources are measured.
	restTime = 60 * time.Second
)

// measureRest applies load to our servers, and measures the memory of the stores before it, after
// it and after restTime. A scenario that deletes also measures the disk usage.
//
// The disk is measured before the keys are deleted and again restTime afterward, which shows how
// much space the stores reclaim. The figures of the load itself are discarded.
func measureRest(o options, sc scenario, s *serverSide, r *result) error {
	if err := recordStoreMemory(s, r, "PSS MiB at start"); err != nil {
		return err
	}
	write := func() error { return runLoad(o, sc, s, &result{}) }
	if sc.Deletes {
		write = func() error { return overwriteKeys(sc, s) }
	}
	if err := write(); err != nil {
		return err
	}
	if err := recordStoreMemory(s, r, "PSS MiB loaded"); err != nil {
		return err
	}

	time.Sleep(restTime)
	if err := recordStoreMemory(s, r, "PSS MiB idle"); err != nil {
		return err
	}
	if !sc.Deletes {
		return nil
	}

	if err := recordStoreDisk(o.dir, r, "disk MiB written"); err != nil {
		return err
	}
	if err := forEachKey(sc, s.client.Delete); err != nil {
		return fmt.Errorf("delete: %w", err)
	}
	time.Sleep(restTime)
	return recordStoreDisk(o.dir, r, "disk MiB deleted")
}

// overwriteKeys writes each key spaceRounds times, with values that cannot be compressed.
func overwriteKeys(sc scenario, s *serverSide) error {
	for range spaceRounds {
		err := forEachKey(sc, func(ctx context.Context, key []byte) error {
			return s.client.Put(ctx, key, load.RandomValue(spaceValueBytes))
		})
		if err != nil {
			return fmt.Errorf("put: %w", err)
		}
	}
	return nil
}

// forEachKey calls op for spaceKeys keys, from the scenario's number of clients, and retries
// failures. The keys are spread evenly over the regions. Each attempt has a timeout of opTimeout.
func forEachKey(sc scenario, op func(ctx context.Context, key []byte) error) error {
	l := load.Load{Clients: sc.Clients, Operations: spaceKeys}
	_, err := l.Repeat(context.Background(), func(ctx context.Context, c *load.Client) error {
		i := int(c.Operation)
		return retry(func() error {
			ctx, cancel := context.WithTimeout(ctx, opTimeout)
			defer cancel()
			return op(ctx, regionKey(i%sc.Regions, i/sc.Regions))
		})
	})
	return err
}

// recordStoreMemory records the total PSS of the stores. The figure is in MiB, under the given
// name. PSS counts the pages of the shared executable only once.
func recordStoreMemory(s *serverSide, r *result, name string) error {
	storePIDs := s.Servers()[len(s.cluster.Topology.PD):] // the PD members come first
	_, pss, err := memoryMiB(storePIDs...)
	r.set(name, pss)
	return err
}

// recordStoreDisk records the mean size of the stores' directories. The figure is in MiB, and sums
// the apparent sizes of the files instead of their allocated blocks.
func recordStoreDisk(dir string, r *result, name string) error {
	var total int64
	add := func(_ string, entry fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		if info, err := entry.Info(); err == nil { // a store may just have removed the file
			total += info.Size()
		}
		return nil
	}
	for store := 1; store <= stores; store++ {
		if err := filepath.WalkDir(filepath.Join(dir, fmt.Sprintf("store%d", store)), add); err != nil {
			return err
		}
	}
	r.set(name, float64(total)/stores/bytesPerMiB)
	return nil
}
