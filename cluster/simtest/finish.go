package simtest

import (
	"errors"
	"fmt"
	"strings"

	"ordeal/checker"
	"ordeal/cluster/invariants"
)

// finish judges the run and writes its folder.
func (r *run) finish() (*Summary, error) {
	if err := errors.Join(r.closeTrace(), r.closeLog()); err != nil {
		return nil, err
	}
	if err := r.judge(); err != nil {
		return nil, fmt.Errorf("write run folder %s: %w", r.cfg.Out, err)
	}
	s := r.summary()
	if r.cfg.Out == "" {
		return s, nil
	}
	if r.cfg.FailedOnly && s.Verdict == checker.OK {
		s.RunDir = ""
		return s, nil
	}
	notes := ""
	if len(r.watch.notes) > 0 {
		notes = strings.Join(r.watch.notes, "\n") + "\n"
	}
	if err := r.Write(s, r.page(s), notes); err != nil {
		return nil, fmt.Errorf("write run folder %s: %w", r.cfg.Out, err)
	}
	return s, nil
}

// judgeHistory judges what clients saw, once. They have ended.
func (r *run) judgeHistory() {
	if r.History() != nil {
		return
	}
	if _, r.historyErr = r.JudgeHistory(); r.historyErr != nil {
		return
	}
	r.logOrder, r.logOrderCount = invariants.CheckLogOrder(r.History(), r.watch.inv)
}

// judge combines the verdicts of the history, the invariants and the phases of the run.
func (r *run) judge() error {
	if r.judgeHistory(); r.historyErr != nil {
		return r.historyErr
	}
	r.Add(r.Judged(), r.watch.inv.Result(), r.logOrder)
	for _, f := range r.watch.placement.broken[:min(len(r.watch.placement.broken), 1)] {
		r.ViolateAt(r.watch.placement.brokenAt, f.check.Property, f.why)
	}
	r.Conclude(r.cut)
	return nil
}

func (r *run) summary() *Summary {
	s := &Summary{
		Summary: r.Summary(), Flags: r.cfg.Flags(),
		Rests: r.rests, Operators: r.watch.placement.plans, Reached: r.watch.reached, Balance: r.balance, Costs: r.costs,
	}
	s.Seed, s.WallS, s.Events, s.TraceHash = r.cfg.Seed, r.Took().Seconds(), r.w.Events(),
		fmt.Sprintf("%016x", r.w.TraceHash())
	return s
}

// close releases what runs of one process share, however far this one came. A world that panicked in the middle of an
// event may fail to close; it ends with the process.
func (r *run) close() {
	r.disableBug()
	if r.cluster != nil {
		_ = r.cluster.RefuseSnapshots(nil) // it only switches off
		r.cluster.Disarm()
	}
	if r.w == nil {
		return
	}
	if r.Panicked() {
		defer func() { _ = recover() }()
	}
	_ = r.w.Close() // simulated disks: nobody reads them again
}

// closeTrace flushes and closes the trace.
func (r *run) closeTrace() error {
	if r.traceOut == nil {
		return nil
	}
	err := errors.Join(r.trace.Flush(), r.traceOut.Close())
	if err != nil {
		err = fmt.Errorf("write trace %s: %w", r.cfg.Trace, err)
	}
	return err
}
