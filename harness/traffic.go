package harness

import (
	"cmp"

	"ordeal/checker"
	"ordeal/internal/xslices"
	"ordeal/workloads"
)

// traffic is the state of one workload in a run. A run has a main workload, and may have companions
// that share its cluster and its faults. Each has its own clients, keys and history.
type traffic struct {
	// Load is the workload.
	Load workloads.Workload
	// Keys holds the keys that the clients have used, for the final reads.
	Keys *workloads.KeySet

	// client is the first of the clients, or nil. It serves only to query their capabilities.
	client workloads.KV
	// rate replaces Knobs.Rate for the workload's clients.
	rate int
	// limiter enforces rate. It is nil if the rate is unlimited.
	limiter *workloads.RateLimiter
	// recs has one recorder per client. It is empty until the clients start.
	recs []*checker.Recorder
	// transcript records the calls of the clients.
	transcript *workloads.Transcript
	// history merges recs. It is nil until it is checked.
	history *checker.History
	// counts has the number of operations in history by outcome.
	counts checker.Counts
	// lost holds the writes that the final reads have kept missing; see convergence.go.
	lost []checker.Violation
	// abridged is set if the check of history has omitted violations or their counterexamples.
	abridged bool
}

// main returns the main workload.
func (rec *record) main() *traffic { return rec.traffic[0] }

// companions returns the other workloads.
func (rec *record) companions() []*traffic { return rec.traffic[1:] }

// hadClients reports whether the clients have started.
func (rec *record) hadClients() bool { return len(rec.main().recs) > 0 }

// setPhase sets the phase of the clients' next calls.
func (rec *record) setPhase(p workloads.Phase) {
	for _, t := range rec.traffic {
		t.transcript.Phase = p
	}
}

// counts returns the number of operations by outcome. It is zero until the histories are checked.
func (rec *record) counts() (all checker.Counts) {
	for _, t := range rec.traffic {
		all.Ok += t.counts.Ok
		all.Failed += t.counts.Failed
		all.Unknown += t.counts.Unknown
	}
	return all
}

// successesByKind returns Summary.Successes for the histories that have been checked.
func (rec *record) successesByKind() map[checker.OpKind]int {
	counts := map[checker.OpKind]int{}
	for _, t := range rec.traffic {
		if t.history == nil {
			continue
		}
		for _, op := range checker.Each(t.history) {
			if op.Outcome == checker.Ok {
				counts[op.Kind]++
			} else if op.ErrKind != checker.Unsupported && op.ErrKind != checker.Withheld {
				counts[op.Kind] += 0 // the kind was sent, so it needs an entry
			}
		}
	}
	if len(counts) == 0 {
		return nil
	}
	return counts
}

// trafficOf returns the workload whose clients observed a violation. Any other violation, such as a
// crash, belongs to the main workload.
func (rec *record) trafficOf(v checker.Violation) *traffic {
	hasObserved := func(t *traffic) bool { return t.Load.Name == v.Workload }
	return cmp.Or(xslices.Find(rec.companions(), hasObserved), rec.main())
}
