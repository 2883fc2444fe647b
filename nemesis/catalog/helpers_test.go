package catalog_test

import (
	"math/rand/v2"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/internal/xslices"
	"ordeal/nemesis"
	"ordeal/nemesis/catalog"
	"ordeal/nemesis/fault"
	"ordeal/nemesis/generate"
	"ordeal/nemesis/target"
)

// mustParseSelection is like ParseSelection, but fails the test on an error.
func mustParseSelection(t *testing.T, list string) nemesis.Selection {
	t.Helper()
	families, err := nemesis.ParseSelection(list)
	require.NoError(t, err)
	return families
}

// storeOptions describes a cluster like the simulated store.
var storeOptions = fault.Options{
	PDs:         3,
	CrashPoints: []string{"crashInSnapshot"},
	States:      []target.TriggerState{{State: "second-voter-removing", By: "conf-change/simple shrink"}},
}

func generateSeed(seed uint64, stores int, points ...string) nemesis.Schedule {
	rng := rand.New(rand.NewPCG(seed, 1))
	return generate.Schedule(rng, nemesis.All(), 20*time.Second, stores, fault.Options{CrashPoints: points, ErrorPoints: []string{"errorA"}, States: []target.TriggerState{{State: "merging", By: "merge"}, {State: "hibernating"}}, PDs: 3})
}

// GenerateFor is like [generate.Schedule], but derives the store count and options from t.
func GenerateFor(rng *rand.Rand, families nemesis.Selection, duration time.Duration, t target.Target) nemesis.Schedule {
	return generate.Schedule(rng, families, duration, len(target.StoresOf(t)), fault.OptionsFor(t))
}

// withoutInterruptions removes the interruptions of calls, which are spread over the whole run. A
// fakeTarget gets them, but no slow system does.
func withoutInterruptions(s nemesis.Schedule) nemesis.Schedule {
	return xslices.Filter(s, func(e fault.Entry) bool { return !catalog.IsInterruption(e.Fault) })
}

// lengthOf returns the planned time from the start of the schedule to the end of its last fault.
func lengthOf(s nemesis.Schedule) (end time.Duration) {
	for _, e := range s {
		end = max(end, e.End())
	}
	return end
}
