package main

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"os"
	"slices"
	"sync/atomic"
	"syscall"
	"time"
)

const (
	// upgradeBytes is the most that is loaded before a rolling upgrade. The baseline may not split in
	// time, and would then be blamed for the size of its regions.
	upgradeBytes = 128 << 20
	// sampleWrites is the number of recent writes, and of random ones, that are read after each step.
	sampleWrites = 500
	// reportDelay is the time that PD gets to learn of a split.
	reportDelay = time.Second
	// snapshotApplied is the message with which a store logs a snapshot.
	snapshotApplied = "snapshot-applied"
)

// lifecycle takes a cluster in three zones through its life, under continuous writes. It fails if an
// acknowledged write is lost, a region exceeds twice its limit, replicas share a zone, or the
// rolling restart needs a snapshot.
func (t *trial) lifecycle(ctx context.Context) error {
	build := t.program
	if t.baseline != "" {
		t.program = t.baseline
	}
	if err := t.bootstrap(ctx, storeOptions{zoned: true}); err != nil {
		return err
	}
	writer := t.writeSteadily(ctx)
	defer writer.stop()
	var largest atomic.Int64
	go t.watchRegionSizes(ctx, &largest)
	defer func() { t.note("largest region, MiB", float64(largest.Load())/mib) }()

	type step struct {
		name string
		run  func(context.Context) error
	}
	steps := []step{
		{"upgrade", func(ctx context.Context) error { return t.upgrade(ctx, build) }},
		{"load", t.loadRest},
		{"grow", t.growInZones},
		{"restart", t.restartWithoutSnapshots},
		{"lose a zone", func(ctx context.Context) error { return t.loseZone(ctx, writer) }},
		{"shrink", t.shrink},
	}
	if t.baseline == "" {
		steps = steps[1:]
	}
	for _, s := range steps {
		progress("step: %s", s.name)
		begin := time.Now()
		if err := s.run(ctx); err != nil {
			return fmt.Errorf("%s: %w", s.name, err)
		}
		t.note(s.name+": time, s", time.Since(begin).Seconds())
		if _, longest, err := writer.latencies(begin, time.Now()); err == nil {
			t.note(s.name+": slowest put, s", longest.Seconds())
		}
		if err := t.ledger.verifySample(ctx, t.client, sampleWrites); err != nil {
			return fmt.Errorf("after the step %q: %w", s.name, err)
		}
	}

	writer.stop()
	progress("step: verify %.0f MiB", t.ledger.sizes().total()/mib)
	writes, err := t.ledger.verify(ctx, t.client.Scan, int(t.valueBytes))
	if err == nil {
		t.note("acknowledged writes verified", float64(writes))
	}
	return err
}

// watchRegionSizes fails the scenario if a region exceeds twice its limit, and records the largest
// size in bytes. It takes only the bounds from PD, and the sizes from the ledger. It returns when ctx
// ends.
func (t *trial) watchRegionSizes(ctx context.Context, largest *atomic.Int64) {
	for {
		sizes := t.ledger.sizes()
		if sleep(ctx, reportDelay) != nil {
			return
		}
		v, err := t.view(ctx)
		if err != nil {
			continue // PD may be electing a leader
		}
		id, size := v.largestRegion(sizes)
		largest.Store(max(largest.Load(), int64(size)))
		if size > 2*regionLimitBytes {
			t.fail(fmt.Errorf("region %d has %.0f MiB, more than twice its limit", id, size/mib))
		}
	}
}

// upgrade loads some data, and replaces the baseline by the given build as the documentation
// describes. While the version is held, it also rolls one store back. The baseline's leaders keep
// short logs, so these restarts may need snapshots.
func (t *trial) upgrade(ctx context.Context, build string) error {
	if err := t.load(ctx, min(upgradeBytes, t.lifecycleBytes/2)); err != nil {
		return err
	}
	if err := t.ctl(ctx, "version", "hold"); err != nil {
		return err
	}
	for _, round := range []struct {
		program string
		nodes   []*node
	}{{build, slices.Concat(t.pds, t.stores)}, {t.baseline, t.stores[:1]}, {build, t.stores[:1]}} {
		t.program = round.program
		if err := t.restartEach(ctx, round.nodes); err != nil {
			return err
		}
	}
	return t.ctl(ctx, "version", "release")
}

func (t *trial) restartEach(ctx context.Context, nodes []*node) error {
	for _, n := range nodes {
		begin := time.Now()
		if err := t.restart(ctx, n); err != nil {
			return err
		}
		progress("restarted %s in %.1f s", n.name, time.Since(begin).Seconds())
	}
	return nil
}

func (t *trial) loadRest(ctx context.Context) error {
	return t.load(ctx, max(0, t.lifecycleBytes-byteSize(t.ledger.sizes().total())))
}

func (t *trial) growInZones(ctx context.Context) error {
	if _, err := t.addStores(replicas, storeOptions{zoned: true}); err != nil {
		return err
	}
	return t.awaitZones(ctx, t.stores)
}

// awaitZones waits until the data is balanced over the stores, and checks the zones of all regions.
func (t *trial) awaitZones(ctx context.Context, stores []*node) error {
	v, _, err := t.awaitBalance(ctx, stores, t.deadline)
	if err != nil {
		return err
	}
	return v.checkZones(t.stores)
}

// restartWithoutSnapshots restarts all nodes in turn. It fails if a store receives a snapshot, unless
// the region has moved there.
func (t *trial) restartWithoutSnapshots(ctx context.Context) error {
	before, err := t.view(ctx)
	if err != nil {
		return err
	}
	earlier := make([]int, len(t.stores))
	for i, n := range t.stores {
		regions, err := snapshotsIn(t.logPath(n))
		if err != nil {
			return err
		}
		earlier[i] = len(regions)
	}
	if err := t.restartEach(ctx, slices.Concat(t.pds, t.stores)); err != nil {
		return err
	}
	// A snapshot may still be on its way.
	if err := t.awaitZones(ctx, t.stores); err != nil {
		return err
	}
	moves := 0
	for i, n := range t.stores {
		regions, err := snapshotsIn(t.logPath(n))
		if err != nil {
			return err
		}
		for _, id := range regions[earlier[i]:] {
			wasElsewhere := func(r regionView) bool { return r.ID == id && !slices.Contains(r.Voters, n.id) }
			if !slices.ContainsFunc(before.Regions, wasElsewhere) {
				return fmt.Errorf("%s needed a snapshot of region %d", n.name, id)
			}
			moves++
		}
	}
	t.note("restart: replicas moved", float64(moves))
	// Replicas were added earlier, so logs without any snapshot would prove nothing.
	if slices.Max(earlier) == 0 {
		return fmt.Errorf("no store has logged %q", snapshotApplied)
	}
	return nil
}

// snapshotsIn returns the region of each snapshot in a store's log.
func snapshotsIn(path string) (regions []uint64, err error) {
	log, err := os.ReadFile(path)
	for line := range bytes.Lines(log) {
		var entry struct {
			Message string `json:"msg"`
			Region  uint64 `json:"region"`
		}
		_ = json.Unmarshal(line, &entry) // a line may be incomplete, or not JSON
		if entry.Message == snapshotApplied {
			regions = append(regions, entry.Region)
		}
	}
	return regions, err
}

// loseZone kills the stores and the PD member of one zone, checks that the cluster still serves, and
// starts them again.
func (t *trial) loseZone(ctx context.Context, writer *steadyWriter) error {
	lost := []*node{t.pds[0]}
	for _, n := range t.stores {
		if n.zone == t.stores[0].zone {
			lost = append(lost, n)
		}
	}
	for _, n := range lost {
		if err := n.stop(syscall.SIGKILL); err != nil {
			return err
		}
	}
	killed := time.Now()
	if err := sleep(ctx, t.window); err != nil {
		return err
	}
	// An unavailable region would soon have blocked all writers.
	if _, _, err := writer.latencies(killed.Add(t.window/2), time.Now()); err != nil {
		return fmt.Errorf("from %v after the loss on: %w", t.window/2, err)
	}
	if err := t.ledger.verifySample(ctx, t.client, sampleWrites); err != nil {
		return err
	}
	for _, n := range lost {
		if err := t.start(n); err != nil {
			return err
		}
	}
	for _, n := range lost {
		if err := n.awaitReady(ctx, t.deadline); err != nil {
			return err
		}
	}
	return t.awaitZones(ctx, t.stores)
}

// shrink decommissions the three original stores, so that all data that is verified has been moved.
func (t *trial) shrink(ctx context.Context) error {
	leaving, staying := t.stores[:replicas], t.stores[replicas:]
	ctx, cancel := context.WithTimeoutCause(ctx, t.deadline, fmt.Errorf("%w after %v", errNotFinished, t.deadline))
	defer cancel()
	go func() {
		for sleep(ctx, progressInterval) == nil {
			if v, err := t.view(ctx); err == nil {
				progress("shrink: %.0f MiB left to move", v.heldBytes(t.ledger.sizes(), leaving...)/mib)
			}
		}
	}()
	err := parallel(ctx, len(leaving), func(ctx context.Context, i int) error {
		if err := t.ctl(ctx, "decommission", fmt.Sprint(leaving[i].id)); err != nil {
			return err
		}
		return leaving[i].stop(syscall.SIGTERM)
	})
	if err != nil {
		return err
	}
	return t.awaitZones(ctx, staying)
}
