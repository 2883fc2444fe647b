package harness

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"ordeal/checker"
	"ordeal/checker/objects"
	"ordeal/checker/revision"
	"ordeal/checker/txn"
	"ordeal/harness/runs"
	"ordeal/workloads"
	"ordeal/world"
)

// historyChecker checks the histories of a run's workloads.
type historyChecker struct {
	// record holds the histories.
	record *record
	// engine checks registers; "" is checker.Auto.
	engine checker.Engine
	// reads is the guarantee that is checked for reads of registers; "" means linearizable.
	reads checker.Reads
	// level is the isolation level that is checked for transactions.
	level txn.Level

	// result and err are zero until check has been called, and then hold its results.
	result checker.Result
	err    error
	// checked becomes Summary.Histories.
	checked []runs.CheckedHistory
}

// linearizable is the guarantee of registers, unless their reads are declared to be weaker.
const linearizable = "linearizable"

// guaranteeOf returns runs.CheckedHistory.Guarantee for a workload. It follows the choice of
// checkTraffic.
func (hc *historyChecker) guaranteeOf(load workloads.Workload) string {
	switch {
	case load.Transactions:
		return hc.level.String()
	case objects.ByName(load.Model) != nil:
		return "valid"
	case hc.reads != "":
		return "at read level " + string(hc.reads)
	}
	return linearizable
}

// newHistoryChecker returns a checker, without a record, for the consistency that c requests. It
// returns an error if that does not apply to one of the workloads.
func newHistoryChecker(c Config, loads []workloads.Workload) (_ *historyChecker, err error) {
	hc := new(historyChecker)
	for _, load := range loads {
		if hc.level, err = c.resolveConsistency(load); err != nil {
			return nil, err
		}
	}
	hc.reads = c.Reads
	return hc, nil
}

// check checks the history of each workload. The clients must have stopped. The result is
// cached, and affects the verdict only once it is passed to verdict.merge.
func (hc *historyChecker) check() (checker.Result, error) {
	if hc.record.main().history != nil {
		return hc.result, hc.err
	}
	hc.checked = nil // the histories are checked again if the clients have resumed
	for i, t := range hc.record.traffic {
		t.history = checker.Merge(t.recs...)
		t.counts = t.history.Count()

		result, err := hc.checkTraffic(t, checker.Options{Engine: hc.engine})
		t.abridged = result.Abridged
		if hc.allowsLag(t) && len(result.Violations) == 0 && len(t.lost) > 0 {
			result.Add(&t.lost[0])
			result.Verdict = checker.FAIL
			result.Reasons = append(result.Reasons, t.lost[0].Message)
			result.Restated = append(result.Restated, t.lost[0].Message)
		}
		hc.err = errors.Join(hc.err, err)
		if err == nil && result.Verdict != checker.INCONCLUSIVE && t.counts.Ok > 0 {
			checked := runs.CheckedHistory{Guarantee: hc.guaranteeOf(t.Load), Holds: result.Verdict == checker.OK}
			hc.checked = append(hc.checked, checked)
		}
		hc.explain(t, &result)
		t.addRequests(result.Violations)
		if i == 0 {
			hc.result = result
			continue
		}
		all := &hc.result
		all.Verdict = checker.Worst(all.Verdict, result.Verdict)
		all.Undecided = all.Undecided || result.Undecided
		all.Violations = append(all.Violations, result.Violations...)
		all.Reasons = append(all.Reasons, result.Reasons...)
		all.Restated = append(all.Restated, result.Restated...)
		all.KeysChecked += result.KeysChecked
		all.OpsChecked += result.OpsChecked
	}
	return hc.result, hc.err
}

// checkSoFar returns the violations in the histories while the clients are running, and reports whether
// all checks have reached a result. Pending operations have an unknown outcome. Nothing is cached.
func (hc *historyChecker) checkSoFar() (violations []checker.Violation, isDecided bool) {
	isDecided = true
	for _, t := range hc.record.traffic {
		prefix := &traffic{Load: t.Load, history: checker.Merge(t.recs...)}
		result, err := hc.checkTraffic(prefix, checker.Options{Engine: hc.engine})
		hc.explain(prefix, &result)
		violations = append(violations, result.Violations...)
		isDecided = isDecided && err == nil && !result.Undecided // check reports the error
	}
	return violations, isDecided
}

// citedOpsMax bounds the operations that a run keeps of a counterexample. That of a counter may need
// every earlier increment, but only the latest ones point to the faults and the nodes involved.
// `ordeal check` lists all of them.
const citedOpsMax = 24

// explain attributes the violations in a result to a workload, and diagnoses them.
func (hc *historyChecker) explain(t *traffic, result *checker.Result) {
	for i := range result.Violations {
		v := &result.Violations[i]
		v.Workload = t.Load.Name
		if hc.reads != "" || t.Load.Transactions {
			continue // anomalies depend on the consistency model, and package txn names its own
		}
		// Replace the checker's generic reason with the diagnosis.
		generic := v.Message
		v.Abridge(citedOpsMax)
		checker.Explain(v, t.history, checker.Options{
			NodeName:        hc.record.env.nodeName,
			FinalReadsStart: hc.finalReadsStart(),
		})
		result.Reword(generic, v.Title())
	}
}

// finalReadsStart returns checker.Options.FinalReadsStart. The last reads of a run without healing count
// as final, because a shrunk run or a case must be able to repeat the anomaly of the whole run.
func (hc *historyChecker) finalReadsStart() world.Time {
	if hc.record.cfg.Unhealed {
		return 0
	}
	return cmp.Or(hc.record.finalReadsStart, checker.Never)
}

// checkTraffic passes a workload's history to the checker that it requires: that of transactions,
// of an object model, or of registers. If opts.Reads is set, it replaces the run's level of reads.
func (hc *historyChecker) checkTraffic(t *traffic, opts checker.Options) (checker.Result, error) {
	opts.NodeName = hc.record.env.nodeName
	opts.Reads = cmp.Or(opts.Reads, hc.reads)
	opts.AllowUnobserved = true // the final reads are a due check
	if t.Load.Transactions {
		txns := txn.FromOperations(t.history)
		return txn.Check(txns, txn.Options{Level: hc.level, Rewrites: true}).Result, nil
	}
	if m := t.model(); m != nil {
		return m.Check(t.history, "", opts)
	}
	// A history with revisions is first checked as plain registers, unless it has requests that
	// only package revision understands.
	ops := revision.FromHistory(t.history)
	result := checker.Result{Verdict: checker.OK}
	if !revision.Detailed(ops) {
		result = checker.Check(t.history, opts)
	}
	if ops != nil && opts.Reads == "" && result.Verdict == checker.OK {
		result = revision.Check(ops, revision.Store, opts)
	}
	return result, nil
}

// model returns the object whose operations the history holds, or nil for registers and transactions.
func (t *traffic) model() *objects.Object {
	m := objects.ByName(t.Load.Model)
	if m == nil {
		return nil
	}
	if used := objects.For(t.history); used != nil && !slices.Contains(m.Kinds, used.Kinds[0]) {
		return used // the workload chose other operations for this client
	}
	return m
}

// supportsStaleReads reports whether the history can be checked at the level checker.StaleReads.
func (t *traffic) supportsStaleReads() bool {
	m := t.model()
	return !t.Load.Transactions && (m == nil || m.IsCollection())
}

// Isolated is implemented by a System whose transactions guarantee less than strict
// serializability.
type Isolated interface {
	// Isolation returns the level that is checked unless Config.Consistency names another.
	Isolation() txn.Level
}

// resolveConsistency normalizes c.Reads and returns the isolation level to check for transactions.
func (c *Config) resolveConsistency(load workloads.Workload) (level txn.Level, err error) {
	c.Reads, err = checker.ParseReads(string(c.Reads))
	if err != nil {
		return level, fmt.Errorf("reads: %w", err)
	}
	if c.Reads == checker.EventualReads {
		return level, fmt.Errorf("reads %q: only supported by `ordeal check`, for recorded histories", c.Reads)
	}
	if c.Reads != "" && load.Model != "" {
		return level, fmt.Errorf("reads %q: applies only to registers, and workload %s has none", c.Reads, load.Name)
	}

	// The user's choice overrides the level that the system declares.
	if c.Consistency != "" {
		level, err = txn.ParseLevel(c.Consistency)
		if err != nil {
			return level, fmt.Errorf("consistency %q: %w", c.Consistency, err)
		}
	} else if s, ok := c.System.(Isolated); ok {
		level = s.Isolation()
	}
	return level, nil
}
