package workloads

import "ordeal/checker"

const readSkew = "torn batch (read skew)"

// Properties that clients check while they run, because a history does not show their violations.
var (
	// AtomicBatches is checked by every read of a group of keys that are written together.
	AtomicBatches = checker.Property{Title: readSkew, Anomaly: readSkew,
		Text: "What is written at one moment is seen whole or not at all."}
	// AtomicRegionReads is checked by every read of several keys that is served in parts.
	AtomicRegionReads = checker.Property{Title: "a read of several keys sees a region at two moments",
		Anomaly: readSkew, Text: "What a read of several keys sees in one region is of one moment."}

	rejectedDeletions = checker.Property{Title: "a deletion takes effect in part though reported as not executed",
		Text: "What is reported as not executed has changed nothing."}
	completeResponses = checker.Property{Title: "incomplete response to a transaction",
		Text: "A transaction returns one value for each key that it reads."}
	consumerProgress = checker.Property{Title: "a consumer does not catch up", Follows: true,
		Text: "After all faults a consumer receives every acknowledged record."}
)
