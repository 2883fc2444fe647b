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

	"ordeal/internal/load"
	"ordeal/internal/xslices"
)

const (
	// upgradeBytes is the most that is loaded before a rolling upgrade. The baseline may not split
	// in time, and would then be blamed for the size of its regions.
	upgradeBytes = 128 << 20
	// sampleWrites is the number of recent writes, and of random ones, that are read after each
	// step.
	sampleWrites = 500
	// reportDelay is the time that PD gets to learn of a split.
	reportDelay = time.Second
	// snapshotApplied is the message with which a store logs a snapshot.
	snapshotApplied = "snapshot-applied"
)

// lifecycle takes a cluster in three zones through its life, under continuous writes. It fails if
// an acknowledged write is lost, a region exceeds twice its limit, replicas share a zone, or the
// rolling restart needs a snapshot.
func (e *experiment) lifecycle(ctx context.Context) error {
	build := e.program
	if e.baseline != "" {
		e.program = e.baseline
	}
	if err := e.bootstrap(ctx, storeOptions{zoned: true}); err != nil {
		return err
	}
	writer := e.writeSteadily(ctx)
	defer writer.stop()
	var largest atomic.Int64
	go e.watchRegionSizes(ctx, &largest)
	defer func() { e.note("largest region, MiB", float64(largest.Load())/mib) }()

	type step struct {
		name string
		run  func(context.Context) error
	}
	steps := []step{
		{"upgrade", func(ctx context.Context) error { return e.upgrade(ctx, build) }},
		{"load", e.loadRest},
		{"grow", e.growInZones},
		{"restart", e.restartWithoutSnapshots},
		{"lose a zone", func(ctx context.Context) error { return e.loseZone(ctx, writer) }},
		{"shrink", e.shrink},
	}
	if e.baseline == "" {
		steps = steps[1:]
	}
	for _, s := range steps {
		progress("step: %s", s.name)
		begin := time.Now()
		if err := s.run(ctx); err != nil {
			return fmt.Errorf("%s: %w", s.name, err)
		}
		e.note(s.name+": time, s", time.Since(begin).Seconds())
		if _, longest, err := writer.latencies(begin, time.Now()); err == nil {
			e.note(s.name+": slowest put, s", longest.Seconds())
		}
		if err := e.ledger.verifySample(ctx, e.client, sampleWrites); err != nil {
			return fmt.Errorf("after the step %q: %w", s.name, err)
		}
	}

	writer.stop()
	progress("step: verify %.0f MiB", e.ledger.sizes().total()/mib)
	writes, err := e.ledger.verify(ctx, e.client.Scan, int(e.valueBytes))
	if err != nil {
		return err
	}
	e.note("acknowledged writes verified", float64(writes))
	return nil
}

// watchRegionSizes fails the scenario if a region exceeds twice its limit, and records the largest
// size in bytes. It takes only the bounds from PD, and the sizes from the ledger. It returns when
// ctx ends.
func (e *experiment) watchRegionSizes(ctx context.Context, largest *atomic.Int64) {
	for {
		sizes := e.ledger.sizes()
		if sleep(ctx, reportDelay) != nil {
			return
		}
		v, err := e.view(ctx)
		if err != nil {
			continue // PD may be electing a leader
		}
		id, size := v.largestRegion(sizes)
		largest.Store(max(largest.Load(), int64(size)))
		if size > 2*regionLimitBytes {
			e.fail(fmt.Errorf("region %d has %.0f MiB, more than twice its limit", id, size/mib))
		}
	}
}

// upgrade loads some data, and calls rollOut. The baseline's leaders keep short logs, so the
// restarts may need snapshots.
func (e *experiment) upgrade(ctx context.Context, build string) error {
	if err := e.load(ctx, min(upgradeBytes, e.lifecycleBytes/2)); err != nil {
		return err
	}
	return e.rollOut(ctx, build)
}

// rollOut replaces the baseline by the given build as the documentation describes. While the
// version is held, it also rolls one store back.
func (e *experiment) rollOut(ctx context.Context, build string) error {
	if err := e.ctl(ctx, "version", "hold"); err != nil {
		return err
	}
	rounds := []struct {
		program string
		nodes   []*node
	}{
		{program: build, nodes: slices.Concat(e.pds, e.stores)},
		{program: e.baseline, nodes: e.stores[:1]},
		{program: build, nodes: e.stores[:1]},
	}
	for _, round := range rounds {
		e.program = round.program
		if err := e.restartEach(ctx, round.nodes); err != nil {
			return err
		}
	}
	return e.ctl(ctx, "version", "release")
}

func (e *experiment) restartEach(ctx context.Context, nodes []*node) error {
	for _, n := range nodes {
		begin := time.Now()
		if err := e.restart(ctx, n); err != nil {
			return err
		}
		progress("restarted %s in %.1f s", n.Name, time.Since(begin).Seconds())
	}
	return nil
}

func (e *experiment) loadRest(ctx context.Context) error {
	return e.load(ctx, max(0, e.lifecycleBytes-byteSize(e.ledger.sizes().total())))
}

func (e *experiment) growInZones(ctx context.Context) error {
	if _, err := e.addStores(replicas, storeOptions{zoned: true}); err != nil {
		return err
	}
	return e.awaitZones(ctx, e.stores)
}

// awaitZones waits until the data is balanced over the stores, and checks the zones of all regions.
func (e *experiment) awaitZones(ctx context.Context, stores []*node) error {
	v, _, err := e.awaitBalance(ctx, stores, e.deadline)
	if err != nil {
		return err
	}
	return v.checkZones(e.stores)
}

// restartWithoutSnapshots restarts all nodes in turn. It fails if a store receives a snapshot,
// unless the region has moved there.
func (e *experiment) restartWithoutSnapshots(ctx context.Context) error {
	before, err := e.view(ctx)
	if err != nil {
		return err
	}
	earlier := make([]int, len(e.stores))
	for i, n := range e.stores {
		regions, err := snapshotsIn(n.LogPath())
		if err != nil {
			return err
		}
		earlier[i] = len(regions)
	}
	if err := e.restartEach(ctx, slices.Concat(e.pds, e.stores)); err != nil {
		return err
	}
	// A snapshot may still be on its way.
	if err := e.awaitZones(ctx, e.stores); err != nil {
		return err
	}
	moves := 0
	for i, n := range e.stores {
		regions, err := snapshotsIn(n.LogPath())
		if err != nil {
			return err
		}
		for _, id := range regions[earlier[i]:] {
			wasElsewhere := func(r regionView) bool { return r.ID == id && !slices.Contains(r.Voters, n.ID) }
			if !slices.ContainsFunc(before.Regions, wasElsewhere) {
				return fmt.Errorf("%s needed a snapshot of region %d", n.Name, id)
			}
			moves++
		}
	}
	e.note("restart: replicas moved", float64(moves))
	// Replicas were added earlier, so logs without any snapshot would prove nothing.
	if slices.Max(earlier) == 0 {
		return fmt.Errorf("no store has logged %q", snapshotApplied)
	}
	return nil
}

// logEntry is a line of a node's log.
type logEntry struct {
	Time    time.Time `json:"time"`
	Message string    `json:"msg"`
	Region  uint64    `json:"region"`
}

// readLog returns the lines of a node's log, except for those that are incomplete or not JSON.
func readLog(path string) (entries []logEntry, err error) {
	log, err := os.ReadFile(path)
	for line := range bytes.Lines(log) {
		var entry logEntry
		if json.Unmarshal(line, &entry) == nil {
			entries = append(entries, entry)
		}
	}
	return entries, err
}

// snapshotsIn returns the region of each snapshot in a store's log.
func snapshotsIn(path string) (regions []uint64, err error) {
	entries, err := readLog(path)
	if err != nil {
		return nil, err
	}
	isSnapshot := func(entry logEntry) bool { return entry.Message == snapshotApplied }
	return xslices.Select(entries, isSnapshot, func(entry logEntry) uint64 { return entry.Region }), nil
}

// loseZone kills the stores and the PD member of one zone, checks that the cluster still serves,
// and starts them again.
func (e *experiment) loseZone(ctx context.Context, writer *steadyWriter) error {
	zone := xslices.Filter(e.stores, func(n *node) bool { return n.zone == e.stores[0].zone })
	lost := append([]*node{e.pds[0]}, zone...)
	for _, n := range lost {
		if err := n.Stop(syscall.SIGKILL, stopTimeout); err != nil {
			return err
		}
	}
	killed := time.Now()
	if err := sleep(ctx, e.window); err != nil {
		return err
	}
	// An unavailable region would soon have blocked all writers.
	if _, _, err := writer.latencies(killed.Add(e.window/2), time.Now()); err != nil {
		return fmt.Errorf("from %v after the loss on: %w", e.window/2, err)
	}
	if err := e.ledger.verifySample(ctx, e.client, sampleWrites); err != nil {
		return err
	}
	for _, n := range lost {
		if err := n.Start(e.program); err != nil {
			return err
		}
	}
	for _, n := range lost {
		if err := n.awaitReady(ctx, e.deadline); err != nil {
			return err
		}
	}
	return e.awaitZones(ctx, e.stores)
}

// shrink decommissions the three original stores, so that all data that is verified has been moved.
func (e *experiment) shrink(ctx context.Context) error {
	leaving, staying := e.stores[:replicas], e.stores[replicas:]
	ctx, cancel := context.WithTimeoutCause(ctx, e.deadline, fmt.Errorf("%w after %v", errNotFinished, e.deadline))
	defer cancel()
	go func() {
		for sleep(ctx, progressInterval) == nil {
			if v, err := e.view(ctx); err == nil {
				progress("shrink: %.0f MiB left to move", v.heldBytes(e.ledger.sizes(), leaving...)/mib)
			}
		}
	}()
	err := load.Parallel(ctx, len(leaving), func(ctx context.Context, i int) error {
		if err := e.ctl(ctx, "decommission", fmt.Sprint(leaving[i].ID)); err != nil {
			return err
		}
		return leaving[i].Stop(syscall.SIGTERM, stopTimeout)
	})
	if err != nil {
		return err
	}
	return e.awaitZones(ctx, staying)
}
