package checker

import (
	"slices"

	"ordeal/checker/anomaly"
	"ordeal/internal/xslices"
)

// Violations of session guarantees. They only select a message.
const (
	divergentOrder   = "divergent order"
	nonMonotonicRead = "non-monotonic read"
	missedOwnWrite   = "missed own write"
)

// diagnoseSession diagnoses a violation of a weaker read level (see Reads). Real time does not
// constrain such reads.
func (dg *diagnoser) diagnoseSession() diagnosis {
	o := xslices.Find(dg.responses, func(o *Op) bool { return o.ID == dg.Wrong })
	if o == nil {
		return diagnosis{anomaly: anomaly.Contradiction}
	}
	if d := dg.matchUnwrittenValue(o); d.anomaly != "" {
		return d
	}

	// others holds the operations that contradict o, the latest first.
	others := xslices.Filter(dg.shown, func(r *Op) bool {
		return r != o && r.Outcome == Ok && dg.contentAfter(r) != dg.observedContent(o)
	})
	slices.Reverse(others)
	if r := xslices.Find(dg.responses, func(r *Op) bool { return isRead(r) && r.Client != o.Client }); r != nil {
		return diagnosis{anomaly: divergentOrder, other: r, wrong: o}
	}
	if r := xslices.Find(others, isRead); r != nil {
		return diagnosis{anomaly: nonMonotonicRead, other: r, wrong: o}
	}
	if w := xslices.Find(others, func(w *Op) bool { return w.Client == o.Client && w.wrote() }); w != nil {
		return diagnosis{anomaly: missedOwnWrite, other: w, wrong: o}
	}
	return diagnosis{anomaly: anomaly.Contradiction}
}
