package objects

// The guarantees of objects whose anomalies have names of their own.
const (
	mutualExclusion = "At most one client holds a lock at any time."
	risingTokens    = "Each holder of a lock gets a higher fencing token than all earlier holders."
	finalAcks       = "A message is not delivered again once the server has confirmed its acknowledgment."
	atLeastOnce     = "An enqueued message is delivered until a client acknowledges it."
	risingOffsets   = "A new record gets a higher offset than all records that were acknowledged before."
	stableOffsets   = "Each record has one offset, and each offset holds one record."
	orderedRecords  = "A consumer receives all records in the order of their offsets."
)
