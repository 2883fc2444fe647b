package engine

import (
	"fmt"
	"sync/atomic"
	"testing"

	"github.com/cockroachdb/pebble/v2"

	"ordeal/internal/testutil"
)

// These are the reasons for which a simulated disk is configured differently from a real one.
const (
	reasonScale      = "a run writes little data, which must still span many units"
	reasonBackground = "Pebble's background work is not deterministic, so package simdisk starts it"
)

// differentOptions lists the options that differ between real and simulated disks, with the reason.
func differentOptions() map[string]string {
	reasons := map[string]string{
		"Log.GarbageBytes":                           reasonScale,
		"Log.IdleBytes":                              reasonScale,
		"Log.ReferenceBytes":                         reasonScale,
		"Log.MoveBytes":                              reasonScale,
		"Log.Options.FreeMax":                        reasonScale,
		"Log.Options.SegmentBytes":                   reasonScale,
		"Pebble.CacheSize":                           reasonScale,
		"Pebble.MaxOpenFiles":                        reasonScale,
		"Pebble.MemTableSize":                        reasonScale,
		"Log.BufferBytes":                            reasonBackground,
		"Log.FlushBytes":                             reasonBackground,
		"Pebble.CompactionConcurrencyRange":          reasonBackground,
		"Pebble.DisableAutomaticCompactions":         reasonBackground,
		"Pebble.DisableTableStats":                   reasonBackground,
		"Pebble.EventListener.FlushBegin":            reasonBackground,
		"Pebble.Experimental.CompactionScheduler":    reasonBackground,
		"Pebble.Experimental.ReadSamplingMultiplier": reasonBackground,
		"Pebble.FlushDelayDeleteRange":               reasonBackground,
		"Pebble.L0CompactionThreshold":               reasonBackground,
		"Pebble.L0StopWritesThreshold":               reasonBackground,
		"Pebble.MemTableStopWritesThreshold":         reasonBackground,
		"Log.Options.PreallocBytes":                  "files in memory gain nothing from preallocation",
		"Pebble.Experimental.FileCacheShards":        "the default depends on the number of CPUs",
	}
	for level := range len(pebble.Options{}.Levels) {
		prefix := fmt.Sprintf("Pebble.Levels[%d].", level)
		reasons[fmt.Sprintf("Pebble.TargetFileSizes[%d]", level)] = reasonScale
		reasons[prefix+"BlockSize"] = reasonScale
		reasons[prefix+"Compression"] = "compression would slow down every run"
	}
	return reasons
}

// TestSimulatedOptionsAreRealOptions checks that what ships is what is tested, field by field.
func TestSimulatedOptionsAreRealOptions(t *testing.T) {
	t.Parallel()
	type options struct {
		Pebble *pebble.Options
		Log    LogSizes
	}
	shipped := testutil.Fields(options{Pebble: dirOptions(&damageTracker{}), Log: dirLogSizes})
	simulated := testutil.Fields(options{Pebble: simOptions(nil, &damageTracker{}, &atomic.Uint64{}), Log: SimLogSizes})
	for _, problem := range testutil.CompareSettings(shipped, simulated, differentOptions()) {
		t.Error(problem)
	}
}
