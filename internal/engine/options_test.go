package engine

import (
	"fmt"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/cockroachdb/pebble/v2"

	"ordeal/internal/testutil"
)

// differentOptions returns the options that may differ between real and simulated disks, with the reason.
func differentOptions(t *testing.T) map[string]string {
	reasons := map[string]string{}
	for name, reason := range testutil.Differences(t, "../..", "Disks") {
		for level := range len(pebble.Options{}.Levels) {
			reasons[strings.ReplaceAll(name, "[i]", fmt.Sprintf("[%d]", level))] = reason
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
	for _, problem := range testutil.CompareSettings(shipped, simulated, differentOptions(t)) {
		t.Error(problem)
	}
}
