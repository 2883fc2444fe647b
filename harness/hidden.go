package harness

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"ordeal/checker"
	"ordeal/checker/anomaly"
	"ordeal/harness/known"
	"ordeal/harness/runs"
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

// recheck looks for the anomalies that the known ones hide in the history of one workload.
type recheck struct {
	*results
	traffic *traffic
	triage  *known.Triage
	// hasIgnoredGets is set once a known anomaly may have been a stale read.
	hasIgnoredGets bool
}

// checkBeyondKnown checks a history again without the evidence of its known anomalies, until it has a new
// anomaly or none.
func (res *results) checkBeyondKnown(t *traffic, triage *known.Triage) error {
	r := &recheck{results: res, traffic: t, triage: triage}
	isOwn := func(v checker.Violation) bool { return v.Workload == t.Load.Name }
	found := xslices.Filter(res.verdict.histories.result.Violations, isOwn)
	if len(found) == 0 || slices.ContainsFunc(found, triage.IsNew) {
		return nil
	}
	r.list(xslices.Filter(t.lost, triage.IsNew))
	if err := r.excuseAll(checker.Options{}); err != nil || !t.supportsStaleReads() || !r.hasIgnoredGets {
		return err
	}
	// The reads that were ignored as stale may have other anomalies.
	return r.excuseAll(checker.Options{Reads: checker.StaleReads, NameAnomalies: true})
}

// mayBeStale reports whether stale reads can explain a violation.
func mayBeStale(v checker.Violation) bool { return known.MayBeStaleRead(v.Anomaly) }

// isLasting reports whether an anomaly may add data that all later reads return.
func isLasting(v checker.Violation) bool {
	return v.Anomaly == anomaly.Overcount ||
		strings.HasPrefix(v.Check, "duplicate element") || strings.HasPrefix(v.Check, "value from nowhere")
}

// lastingSkipMax is the longest skip after such an anomaly. Longer ones would ignore the rest of a history.
const lastingSkipMax = time.Second

// excuseAll excuses the violations of the history, and those that then appear, until one is new or none is
// left.
func (r *recheck) excuseAll(opts checker.Options) error {
	rest := &traffic{Load: r.traffic.Load, history: &checker.History{Ops: slices.Clone(r.traffic.history.Ops)}}
	canExcuse := rest.Load.Transactions || rest.supportsStaleReads() // other models cannot do without a response
	var skip time.Duration
	for round := 0; ; round++ {
		found, err := r.check(rest.history, opts)
		if err != nil || len(found) == 0 || slices.ContainsFunc(found, r.triage.IsNew) {
			return err
		}
		if round >= exactRounds {
			skip = max(firstSkip, 2*skip)
		}
		r.hasIgnoredGets = r.hasIgnoredGets || slices.ContainsFunc(found, mayBeStale)
		if !canExcuse || (skip > lastingSkipMax && slices.ContainsFunc(found, isLasting)) || !rest.excuse(found, skip) {
			r.giveUp("the check cannot continue after a known anomaly: " + found[0].Name())
			return nil
		}
	}
}

// check checks a version of the workload's history, and lists and returns its diagnosed violations.
func (r *recheck) check(h *checker.History, opts checker.Options) ([]checker.Violation, error) {
	histories, t := r.verdict.histories, &traffic{Load: r.traffic.Load, history: h}
	opts.Engine, opts.AllKeys, opts.IsKnown = histories.engine, true, r.isKnown
	result, err := histories.checkTraffic(t, opts)
	if result.Undecided {
		r.giveUp(strings.Join(result.Notes(), "; "))
	}
	histories.explain(t, &result)
	found := slices.DeleteFunc(result.Violations, known.IsUndiagnosed)
	r.list(found)
	return found, err
}

// isKnown implements checker.Options.IsKnown. It lists the violation.
func (r *recheck) isKnown(v *checker.Violation) bool {
	result := checker.Result{Violations: []checker.Violation{*v}}
	r.verdict.histories.explain(r.traffic, &result)
	r.list(result.Violations)
	return !r.triage.IsNew(result.Violations[0])
}

// list adds those of the violations to the run whose failures it lacks.
func (r *recheck) list(found []checker.Violation) {
	result := &r.verdict.histories.result
	listed := len(result.Violations)
	result.Violations = r.triage.AppendDistinct(result.Violations, found)
	r.traffic.addRequests(result.Violations[listed:])
}

// giveUp records that a part of the history remains unchecked.
func (r *recheck) giveUp(reason string) {
	r.verdict.addGap(runs.Gap{Name: runs.GapRecheck, Reason: "known failures may hide other anomalies: " + reason})
}

// excuse removes the evidence on the keys of some violations, up to skip after each. The reads until
// then are ignored, and the writes get an unknown outcome, so the key may continue from any of its
// earlier states. A get that may be stale needs less: only the gets from then on are ignored. excuse
// reports whether anything has changed.
func (t *traffic) excuse(violations []checker.Violation, skip time.Duration) (hasChanged bool) {
	until := map[string]world.Time{}
	var latest world.Time
	for _, v := range violations {
		if t.supportsStaleReads() && mayBeStale(v) && t.ignoreGets(v, skip) {
			hasChanged = true
			continue
		}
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

// ignoreGets ignores the wrong response of a violation, and the gets of its key for skip afterward. It
// does nothing, and returns false, unless that response is one of a get.
func (t *traffic) ignoreGets(v checker.Violation, skip time.Duration) (hasChanged bool) {
	wrong := xslices.Find(v.Ops, func(o checker.Op) bool { return o.ID == v.Wrong })
	if wrong.Kind != checker.Get {
		return false
	}
	for i := range t.history.Ops {
		o := &t.history.Ops[i]
		isWithin := wrong.Invoke <= o.Invoke && o.Invoke <= wrong.Invoke.Add(skip)
		if o.Kind == checker.Get && o.Key == wrong.Key && o.Outcome == checker.Ok && isWithin {
			o.Outcome, hasChanged = checker.Failed, true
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
