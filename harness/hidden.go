package harness

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"ordeal/checker"
	"ordeal/harness/known"
	"ordeal/internal/xslices"
	"ordeal/world"
)

// revealHidden adds the omitted violations whose failures differ from those of the listed ones. The
// known failures must have been loaded.
//
// Checks abridge their results: they describe the first incident of each kind, the first few failing
// keys, and one violation per key. That suffices to show that a run has failed, but not that all of
// its failures are known.
func (res *results) revealHidden() error {
	if res.verdict.worst != checker.FAIL {
		return nil
	}
	triage := res.newTriage()
	for _, t := range res.record.traffic {
		if err := res.diagnoseAllKeys(t, triage); err != nil {
			return err
		}
		if err := res.checkBeyondKnown(t, triage); err != nil {
			return err
		}
	}
	res.verdict.recorded = triage.AppendDistinct(res.verdict.recorded, res.verdict.repeatedIncidents)
	return nil
}

// diagnoseAllKeys checks an abridged history again without the limits, unless one of its diagnosed
// violations is new.
func (res *results) diagnoseAllKeys(t *traffic, triage *known.Triage) error {
	histories := res.verdict.histories
	isOwn := func(v checker.Violation) bool { return v.Workload == t.Load.Name }
	isNew := func(v checker.Violation) bool { return isOwn(v) && !known.IsUndiagnosed(v) && triage.IsNew(v) }
	if !t.abridged || slices.ContainsFunc(histories.result.Violations, isNew) {
		return nil
	}
	result, err := histories.checkTraffic(t, checker.Options{Engine: histories.engine, AllKeys: true})
	if err != nil {
		return err
	}
	histories.explain(t, &result)
	t.addRequests(result.Violations)

	diagnosed := slices.DeleteFunc(histories.result.Violations, func(v checker.Violation) bool {
		return isOwn(v) && known.IsUndiagnosed(v)
	})
	histories.result.Violations = triage.AppendDistinct(diagnosed, result.Violations)
	return nil
}

// One incident may cause thousands of wrong responses. After exactRounds further checks, each one
// therefore also ignores a period after the known anomaly, which begins at firstSkip and doubles.
const (
	exactRounds = 4
	firstSkip   = 10 * time.Millisecond
)

// checkBeyondKnown checks a history again without the operations that its known anomalies excuse, until
// it has a new anomaly or none. A system that is known to serve stale reads soon has one on every key,
// so the first repetition only allows those.
func (res *results) checkBeyondKnown(t *traffic, triage *known.Triage) error {
	histories := res.verdict.histories
	list := func(found []checker.Violation) {
		histories.result.Violations = triage.AppendDistinct(histories.result.Violations, found)
	}
	isOwn := func(v checker.Violation) bool { return v.Workload == t.Load.Name }
	found := xslices.Filter(histories.result.Violations, isOwn)
	if len(found) == 0 || slices.ContainsFunc(found, triage.IsNew) {
		return nil
	}
	list(xslices.Filter(t.lost, triage.IsNew))
	found = slices.DeleteFunc(found, known.IsUndiagnosed)
	if !t.Load.Transactions && !t.supportsStaleReads() {
		return nil // the other models cannot do without a response
	}

	rest := &traffic{Load: t.Load, history: &checker.History{Ops: slices.Clone(t.history.Ops)}}
	opts := checker.Options{Engine: histories.engine, AllKeys: true}
	mayBeStale := func(v checker.Violation) bool { return known.MayBeStaleRead(v.Anomaly) }
	var skip time.Duration
	for round := 0; len(found) > 0 && !slices.ContainsFunc(found, triage.IsNew); round++ {
		if round >= exactRounds {
			skip = max(firstSkip, 2*skip)
		}
		if opts.Reads == "" && t.supportsStaleReads() && slices.ContainsFunc(found, mayBeStale) {
			opts.Reads, opts.NameAnomalies = checker.StaleReads, true
		} else if !rest.excuse(found, skip) {
			return nil
		}
		result, err := histories.checkTraffic(rest, opts)
		if err != nil {
			return err
		}
		if result.Undecided {
			reason := "known failures may hide other anomalies: " + strings.Join(result.Notes(), "; ")
			res.verdict.addGap(Gap{Name: GapRecheck, Reason: reason})
		}
		histories.explain(rest, &result)
		t.addRequests(result.Violations)
		found = slices.DeleteFunc(result.Violations, known.IsUndiagnosed)
		list(found)
	}
	return nil
}

// excuse removes the evidence on the keys of some violations, up to skip after each. The reads until
// then are ignored, and the writes get an unknown outcome, so the key may continue from any of its
// earlier states. It reports whether anything has changed.
func (t *traffic) excuse(violations []checker.Violation, skip time.Duration) (hasChanged bool) {
	until := map[string]world.Time{}
	var latest world.Time
	for _, v := range violations {
		end := slices.MaxFunc(v.Ops, func(a, b checker.Op) int { return cmp.Compare(a.Invoke, b.Invoke) }).Invoke.Add(skip)
		latest = max(latest, end)
		until[v.Key] = max(until[v.Key], end)
		for _, o := range v.Ops {
			until[o.Key] = max(until[o.Key], end)
		}
	}
	for i := range t.history.Ops {
		o := &t.history.Ops[i]
		end, isConcerned := until[o.Key]
		if o.Kind == checker.Scan { // it may have seen any of the keys
			end, isConcerned = latest, true
		}
		if !isConcerned || o.Invoke > end || o.Outcome == checker.Failed {
			continue
		}
		hasChanged = hasChanged || o.Outcome == checker.Ok
		if dropCondition(o); o.Outcome == checker.Ok && (o.Kind.Writes() || t.Load.Transactions) {
			o.Outcome = checker.Unknown
		} else if o.Outcome == checker.Ok {
			o.Outcome = checker.Failed
		}
	}
	return hasChanged
}

// dropCondition turns a conditional write into a plain one, which has failed if it did not swap.
func dropCondition(o *checker.Op) {
	switch o.Kind {
	case checker.CAS:
		o.Kind = checker.Put
	case checker.CAD:
		o.Kind = checker.Delete
	default:
		return
	}
	if o.Outcome == checker.Ok && !o.Swapped {
		o.Outcome = checker.Failed
	}
	o.Expect, o.Swapped, o.Found, o.Read, o.ReadUnknown = nil, false, false, "", false
}
