package main

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"time"
)

const (
	// The scenarios of space write spaceSmallKeys small values, and among them spaceLargeKeys large ones.
	spaceSmallKeys  = 40_000
	spaceLargeKeys  = 600
	spaceLargeBytes = 512 << 10
	// Throughout a scenario, a client overwrites hotKeys values of hotValueBytes after each hotPause.
	hotKeys       = 16
	hotValueBytes = 4 << 10
	hotPause      = 50 * time.Millisecond
	// spaceGCLifeTime is the time for which the cluster keeps old versions.
	spaceGCLifeTime = 5 * time.Second
	// Once the large values are deleted, tables and regions must fall below spaceLeftBytes within spaceTimeout.
	spaceLeftBytes = 64 * mib
	spaceTimeout   = 90 * time.Second
)

// space deletes a few large values among many small ones while other keys are overwritten. It measures how
// long the files and PD's sizes of the regions take to follow.
func (e *experiment) space(ctx context.Context) error {
	e.gcLifeTime = spaceGCLifeTime
	if err := e.bootstrap(ctx, storeOptions{}); err != nil {
		return err
	}
	go func() {
		hot := func(n int) []byte { return numberedKey("hot", n) }
		for sleep(ctx, hotPause) == nil {
			if err := e.writeRange(ctx, hot, hotKeys, hotValueBytes); err != nil {
				e.fail(err)
			}
		}
	}()
	small := func(n int) []byte { return numberedKey("data", n) }
	large := func(n int) []byte { return append(small(n*spaceSmallKeys/spaceLargeKeys), '+') }
	err := errors.Join(
		e.writeRange(ctx, small, spaceSmallKeys, keyBytes),
		e.writeRange(ctx, large, spaceLargeKeys, spaceLargeBytes),
		sleep(ctx, warmUp),
		e.writeRange(ctx, large, spaceLargeKeys, 0 /* valueBytes */))
	if err != nil {
		return err
	}

	begin := time.Now()
	var tables, files, regions float64
	err = poll(ctx, spaceTimeout, "free the space", func() error {
		v, err := e.view(ctx)
		regions = 0
		for _, r := range v.Regions {
			regions += r.Bytes
		}
		tables, files = e.fileBytes(e.stores[0])
		if err == nil && max(tables, regions) > spaceLeftBytes {
			return fmt.Errorf("the tables have %.0f MiB, and the regions %.0f MiB", tables/mib, regions/mib)
		}
		return err
	})
	e.note("time after the deletions, s", time.Since(begin).Seconds())
	e.note("tables and blob files, MiB", tables/mib)
	e.note("all files, MiB", files/mib)
	e.note("regions according to PD, MiB", regions/mib)
	return err
}

// fileBytes returns the size of a store's tables and blob files, and that of all its files.
func (c *cluster) fileBytes(n *node) (tables, all float64) {
	// Errors are those of files that are being removed.
	_ = filepath.WalkDir(n.Dir, func(path string, entry fs.DirEntry, err error) error {
		if err != nil {
			return nil
		}
		if info, err := entry.Info(); err == nil {
			all += float64(info.Size())
			if ext := filepath.Ext(path); ext == ".sst" || ext == ".blob" {
				tables += float64(info.Size())
			}
		}
		return nil
	})
	return tables, all
}
