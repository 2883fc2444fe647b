package checker

import "ordeal/checker/anomaly"

// The store's guarantees that a violation can be attributed to if the history has log positions.
const (
	leaderReads = "A leader serves reads only after a majority has confirmed its leadership, " +
		"or while its lease is valid."
	followerReads = "A replica serves a read only after it has applied all entries that the leader had committed " +
		"when the read arrived."
	appliedReads = "A store serves a read only after it has applied all entries that were committed when the " +
		"read arrived."
	regionHandover = "When a key moves to another region, the former region stops serving it, and no write is lost."
	durability     = "An acknowledged write is stored on a majority of the replicas, " +
		"and remains visible until it is overwritten."
	completeScans = "A scan returns every key that was in its range when it took effect."
	atomicCompare = "A conditional write is evaluated against the state after all earlier log entries, " +
		"and is applied once."
	atMostOnce = "A write that is reported as failed has no effect, and no write is applied twice."
)

// linearizability is the guarantee that a violation is attributed to if the history has no log
// positions.
const linearizability = "Every operation takes effect at one instant between its invocation and its response " +
	"(linearizability)."

// The guarantees of the weaker read levels.
const (
	ownWritesVisible  = "No client reads a value that is older than its own acknowledged writes."
	readsAdvance      = "No client reads a value that is older than one that it has read before."
	onlyWrittenValues = "A read returns a value that its key has held at some earlier time."
)

// expectations maps each anomaly of a key to the behavior of a correct system.
var expectations = map[string]string{
	anomaly.StaleRead:      "The read reflects every write that was complete before it was sent.",
	anomaly.LostWrite:      "The acknowledged write stays visible until it is overwritten.",
	anomaly.LostOrStale:    "The read reflects the acknowledged write.",
	anomaly.LostUpdate:     "At most one of the conditional writes succeeds.",
	anomaly.AbortedRead:    "The request that failed has no effect, so no read returns its value.",
	anomaly.DuplicateWrite: "The write takes effect at most once.",
	anomaly.Overcount:      "Each increment counts at most once, and not at all if it has failed.",
	anomaly.Resurrected:    "The deleted value is never returned again.",
	anomaly.FromNowhere:    "The read returns a value that was written to its key.",
	anomaly.FromFuture:     "The read returns a value whose write had been sent.",
	anomaly.WrongRefusal:   "The conditional write succeeds, because its condition holds.",
	anomaly.IncompleteScan: "The scan includes the key.",
	anomaly.MalformedScan:  "The scan returns keys of its range, in order, and up to its limit.",
	anomaly.Contradiction:  "One order of the requests explains all their responses.",
}

// Expected describes the behavior of a correct system in place of the anomaly. It returns "" if
// there is nothing to add to the guarantee.
func (v *Violation) Expected() string { return expectations[v.Anomaly] }

// Breaks sets the guarantee of v, and returns v.
func (v *Violation) Breaks(guarantee string) *Violation {
	v.Guarantee = guarantee
	return v
}
