package report

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"ordeal/checker"
	"ordeal/internal/xslices"
	"ordeal/world"
)

// The causal chain at the top of a failed run's page leads from the fault to the symptom:
//
//	2.000 s  fault      kill store(2): s2 down
//	5.000 s  invariant  Two leaders: in region 7
//	6.000 s  event      store 1 acknowledged a put
//	7.000 s  failure    store 2 served a read without it
//
// The faults are selected by time and by region only. They are likely causes, not proven ones.

const (
	// chainFaultsMax is the maximum number of faults in the causal chain. The latest ones are kept.
	chainFaultsMax = 2
	// evidenceMax bounds the evidence of each fault in the chain, in bytes. The fault table has the
	// full text.
	evidenceMax = 120
	// outageMin is the minimum time without a successful operation that the chain reports as an
	// outage.
	outageMin = time.Second
)

// Kinds of links in the causal chain.
const (
	linkFault     = "fault"
	linkInvariant = "invariant"
	linkEvent     = "event"
	linkFailure   = "failure"
)

// link is one step in the causal chain from a fault to the failure.
type link struct {
	// at is the time of the step, or 0 if it is unknown.
	at world.Time
	// At is that time as displayed, or "".
	At string
	// Kind is one of the kinds of links above.
	Kind string
	// Text describes the step.
	Text string
}

// causalChain returns the causal chain of the first violation: the faults active at the time, any
// invariant that a node violated earlier, and the events of the violation.
func causalChain(d *Data) []link {
	if len(d.Violations) == 0 {
		return nil
	}
	v := &d.Violations[0]
	all := xslices.Map(v.Events, func(e checker.Event) link { return link{at: e.At, Kind: linkEvent, Text: e.Text} })
	if len(all) == 0 {
		all = []link{{at: span(v).to, Text: v.Detail()}}
	}

	all[len(all)-1].Kind = linkFailure
	if d.Cause != nil {
		all = insertByTime(all, link{at: d.Cause.At, Kind: linkInvariant, Text: d.Cause.Title()})
	}
	ops := d.ops()
	last := world.Time(0) // the return of the last successful operation
	for i := range ops {
		if ops[i].Outcome == checker.Ok {
			last = max(last, ops[i].Return)
		}
	}

	// If clients kept trying without success, the chain shows when the outage began.
	outage := last > 0 && v.At.Sub(last) > outageMin && ops[len(ops)-1].Invoke > last
	if len(v.Ops) == 0 && outage {
		all = insertByTime(all, link{at: last, Kind: linkEvent, Text: "last successful operation"})
	}
	for _, f := range slices.Backward(faultLinks(d, regionsOf(v), all)) {
		all = insertByTime(all, f)
	}

	for i := range all {
		all[i].Text = clip(all[i].Text)
		if all[i].at > 0 {
			all[i].At = checker.Clock(all[i].at)
		}
	}
	return all
}

// insertByTime inserts l before the first link that is not known to be earlier, but never after the
// failure.
func insertByTime(all []link, l link) []link {
	at := 0
	for at < len(all)-1 && all[at].at != 0 && all[at].at < l.at {
		at++
	}
	return slices.Insert(all, at, l)
}

// faultLinks returns the latest faults that were active during the rest of the chain, excluding
// faults in other regions.
func faultLinks(d *Data, regions []uint64, rest []link) (all []link) {
	begin := checker.Never
	end := world.Time(0)
	for _, l := range rest {
		if l.at > 0 {
			begin = min(begin, l.at)
			end = max(end, l.at)
		}
	}

	for _, f := range d.Faults {
		if !f.TookEffect || f.From() > end || f.To() < begin.Add(-contextWindow) {
			continue
		}
		shared := slices.ContainsFunc(f.Regions, func(id uint64) bool { return slices.Contains(regions, id) })
		if len(f.Regions) > 0 && len(regions) > 0 && !shared {
			continue
		}
		all = append(all, link{
			at:   f.From(),
			Kind: linkFault,
			Text: fmt.Sprintf("%s: %s", f.Fault, clipTo(f.Evidence, evidenceMax)),
		})
	}

	slices.SortStableFunc(all, func(a, b link) int { return cmp.Compare(a.at, b.at) })
	// A fault that started after the invariant was violated cannot have caused the violation.
	if i := slices.IndexFunc(rest, func(l link) bool { return l.Kind == linkInvariant }); i >= 0 {
		all = slices.DeleteFunc(all, func(l link) bool { return l.at > rest[i].at })
	}
	return all[max(0, len(all)-chainFaultsMax):]
}

// isRedundantReason reports whether a reason repeats one of the violations.
func isRedundantReason(d *Data, reason string) bool {
	return slices.ContainsFunc(d.Violations, func(v checker.Violation) bool {
		return (v.Message != "" && strings.Contains(reason, v.Detail())) ||
			(v.Headline != "" && strings.Contains(reason, v.Headline))
	})
}
