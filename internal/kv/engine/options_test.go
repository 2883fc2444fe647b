package engine

import (
	"fmt"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/cockroachdb/pebble/v2"

	"ordeal/internal/testutil"
)

// optionsByReason lists the options that differ between real and simulated disks. [i] stands for
// each level of Pebble. Both kinds of disks run Pebble and the same write-ahead log, but the lock,
// the reserve file, identity.json and outdated.json exist only on real ones.
var optionsByReason = map[string][]string{
	"A run writes little data, which must still span many files and blocks.": {
		"Log.GarbageBytes", "Log.IdleBytes", "Log.ReferenceBytes", "Log.MoveBytes",
		"Log.Options.FreeMax", "Log.Options.SegmentBytes", "Pebble.CacheSize", "Pebble.MaxOpenFiles",
		"Pebble.MemTableSize", "Pebble.TargetFileSizes[i]", "Pebble.Levels[i].BlockSize",
	},
	"Pebble's background work is not deterministic, so the simulated disk starts it.": {
		"Log.BufferBytes", "Log.FlushBytes", "Pebble.CompactionConcurrencyRange",
		"Pebble.DisableAutomaticCompactions", "Pebble.DisableTableStats",
		"Pebble.EventListener.FlushBegin", "Pebble.Experimental.CompactionScheduler",
		"Pebble.Experimental.ReadSamplingMultiplier", "Pebble.FlushDelayDeleteRange",
		"Pebble.L0CompactionThreshold", "Pebble.L0StopWritesThreshold",
		"Pebble.MemTableStopWritesThreshold",
	},
	"Files in memory gain nothing from preallocation.": {
		"Log.Options.PreallocBytes",
	},
	"The default depends on the number of processors.": {
		"Pebble.Experimental.FileCacheShards",
	},
	"Compression would slow down every run.": {
		"Pebble.Levels[i].Compression",
	},
}

// differentOptions maps each option of optionsByReason to its reason.
func differentOptions() map[string]string {
	reasons := map[string]string{}
	for reason, names := range optionsByReason {
		for _, name := range names {
			for level := range len(pebble.Options{}.Levels) {
				reasons[strings.ReplaceAll(name, "[i]", fmt.Sprintf("[%d]", level))] = reason
			}
		}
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
