package results_test

import (
	"fmt"

	"ordeal/harness/results"
)

// A nightly run is inconclusive until all of its shards have finished.
func ExampleMerge() {
	first := &results.Shard{
		Index:       0,
		Count:       2,
		Status:      results.Finished,
		NightlyRuns: []results.NightlyRun{{Number: 1, Runs: 500}},
	}
	report, _ := results.Merge(first)
	fmt.Println(report.Verdict(), report.Latest().Runs, report.Shards[1].Status)
	// Output: INCONCLUSIVE 500 missing
}
