package workloads

import "ordeal/checker"

// readSkew is the anomaly of a read that observes a part of an atomic write.
const readSkew = "torn batch (read skew)"

// Properties that clients check while they run, because a history does not show their violations.
var (
	// AtomicBatches is checked by every read of a group of keys that are written together.
	AtomicBatches = checker.Property{
		Title:   readSkew,
		Anomaly: readSkew,
		Text:    "Keys that are written atomically are observed all together or not at all.",
	}
	// AtomicRegionReads is checked by every read of several keys that is served in parts.
	AtomicRegionReads = checker.Property{
		Title:   "a multi-key read observes two states of one region",
		Anomaly: readSkew,
		Text:    "A multi-key read observes a single snapshot of each region.",
	}

	// rejectedDeletions is checked by every range deletion; see Ctx.deleteRange.
	rejectedDeletions = checker.Property{
		Title: "a rejected range deletion partly takes effect",
		Text:  "An operation that is reported as not executed has no effect.",
	}
	// completeResponses is checked before the results of a transaction are recorded.
	completeResponses = checker.Property{
		Title: "incomplete response to a transaction",
		Text:  "A transaction returns one value for each key that it reads.",
	}
	// pipelineOrder is checked by every pipeline, and by every later read of its lists.
	pipelineOrder = checker.Property{
		Title: "the commands of a pipeline take effect out of order",
		Text:  "The successful commands of a pipeline on one key take effect in the order in which they were sent.",
	}
	// consumerProgress is checked when a stream or a watch catches up at the end of a run.
	consumerProgress = checker.Property{
		Title:   "a consumer does not catch up",
		Follows: true,
		Text:    "After all faults have healed, a consumer receives every acknowledged record.",
	}
)
