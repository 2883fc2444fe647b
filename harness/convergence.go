package harness

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"ordeal/checker"
	"ordeal/checker/anomaly"
	"ordeal/checker/objects"
	"ordeal/world"
)

// A weak level of consistency, or a known failure, may allow stale reads. It must not allow the loss
// of a write, which looks the same until the replicas have had time to catch up. The final reads are
// therefore repeated until they show the acknowledged writes. A write that is still missing after the
// limit of a recovery is lost.

const (
	// convergencePause precedes the second round of final reads.
	convergencePause = 250 * time.Millisecond
	// convergenceBackoff multiplies that pause for each further round.
	convergenceBackoff = 4
)

// convergenceProperty is violated by a lost write at a level that allows stale reads.
var convergenceProperty = checker.Property{
	Title: "convergence",
	Text:  "After the faults, the reads of every node eventually show all acknowledged writes.",
}

// awaitConvergence repeats the final reads, whose first round began at the given time, while they miss
// writes. It leaves the writes that stay missing in traffic.lost.
func (p *player) awaitConvergence(round world.Time) error {
	limit := p.cfg.recoveryLimit()
	deadline := p.env.Now().Add(limit)
	for pause := convergencePause; ; pause *= convergenceBackoff {
		isLast, hasConverged := round >= deadline, true
		for _, t := range p.record.traffic {
			if len(t.lost) > 0 || !p.mayAllowLag(t) {
				continue
			}
			missed := p.verdict.histories.missedWrites(t, round)
			hasConverged = hasConverged && len(missed) == 0
			if isLast {
				t.lost = p.verdict.histories.asLostWrites(t, missed, limit)
			}
		}
		if hasConverged || isLast {
			return nil
		}
		p.env.waitWhile(func() bool { return true }, min(pause, deadline.Sub(p.env.Now())))
		round = p.env.Now()
		if err := p.readAllKeys(); err != nil {
			return err
		}
	}
}

// mayAllowLag reports whether a stale final read of a workload may go unreported. The course of a
// simulated run must not depend on the rules of known failures.
func (p *player) mayAllowLag(t *traffic) bool {
	isRealTime := p.cfg.Wall && p.cfg.LoadKnown == nil
	switch m := objects.ByName(t.Load.Model); {
	case p.verdict.histories.allowsLag(t):
		return true
	case t.Load.Transactions || (m != nil && !m.IsCollection()):
		return false
	case isRealTime:
		return len(p.cfg.Known) > 0 || p.extension.HasExcuses
	}
	return p.extension.Monitor == nil // a Monitor reports the loss itself
}

// allowsLag reports whether the level at which a workload is checked allows stale reads.
func (hc *historyChecker) allowsLag(t *traffic) bool {
	if t.Load.Transactions {
		return !hc.level.RealTime()
	}
	return hc.reads != ""
}

// missedWrites returns the violations by the reads since the given time, if all earlier ones are ignored.
func (hc *historyChecker) missedWrites(t *traffic, since world.Time) []checker.Violation {
	h := checker.Merge(t.recs...)
	if t.Load.Transactions {
		return missedAppends(h, since)
	}
	for i := range h.Ops {
		if o := &h.Ops[i]; o.Invoke < since && !o.Kind.Writes() {
			o.Outcome = checker.Failed
		} else if o.Invoke < since {
			dropCondition(o)
		}
	}
	opts := checker.Options{Engine: hc.engine, NodeName: hc.record.env.nodeName, FinalReadsStart: since}
	var result checker.Result
	if m := (&traffic{Load: t.Load, history: h}).model(); m != nil {
		result, _ = m.Check(h, "", opts) // the check of the whole history reports the error
	} else {
		result = checker.Check(h, opts)
	}
	missed := slices.DeleteFunc(result.Violations, func(v checker.Violation) bool { return len(v.Ops) == 0 })
	for i := range missed {
		missed[i].Abridge(citedOpsMax)
		checker.Explain(&missed[i], h, opts)
	}
	return slices.DeleteFunc(missed, func(v checker.Violation) bool { return !isMissedWrite(v) })
}

// isMissedWrite reports whether time may cure a violation.
func isMissedWrite(v checker.Violation) bool {
	return slices.Contains([]string{
		anomaly.StaleRead, anomaly.LostOrStale, anomaly.LostWrite, anomaly.Resurrected, anomaly.Contradiction,
	}, v.Anomaly)
}

// missedAppends returns a violation if a read since the given time lacks an append that began after
// all appends in its list had returned. Weak levels of isolation allow an append to overwrite an
// earlier one, but none allows the last one to vanish.
func missedAppends(h *checker.History, since world.Time) []checker.Violation {
	last := map[string]*checker.Op{}
	effectBy := map[checker.KV]world.Time{}
	for i := range h.Ops {
		o := &h.Ops[i]
		element := checker.KV{Key: o.Key, Value: o.Value}
		switch {
		case o.Kind == checker.Append && o.Outcome == checker.Ok:
			last[o.Key], effectBy[element] = o, o.Return
		case o.Kind == checker.Append:
			effectBy[element] = checker.Never
		case o.Outcome == checker.Ok && o.Invoke >= since && last[o.Key] != nil:
			w := last[o.Key]
			mayFollow := func(item string) bool { return effectBy[checker.KV{Key: o.Key, Value: item}] >= w.Invoke }
			if !slices.ContainsFunc(o.Items, mayFollow) {
				text := fmt.Sprintf("the list %q lacks %q, which a committed transaction has appended", o.Key, w.Value)
				return []checker.Violation{{Key: o.Key, Message: text, Ops: []checker.Op{*w, *o}, Wrong: o.ID}}
			}
		}
	}
	return nil
}

// asLostWrites renames the results of missedWrites for a round that began after the given time of waiting.
func (hc *historyChecker) asLostWrites(t *traffic, missed []checker.Violation, waited time.Duration) []checker.Violation {
	for i := range missed {
		v := &missed[i]
		detail := v.Message
		if _, rest, hasName := strings.Cut(v.Headline, ": "); hasName {
			detail = rest
		}
		v.Workload, v.Anomaly, v.Heading, v.Persists = t.Load.Name, anomaly.LostWrite, "", 0
		v.Headline = fmt.Sprintf("Lost write: after %v of final reads, %s", waited, detail)
		v.Message = v.Headline
		v.Guarantee = convergenceProperty.Text
		if hc.allowsLag(t) {
			v.Check = convergenceProperty.Title
		}
	}
	t.addRequests(missed)
	return missed
}
