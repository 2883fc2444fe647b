package nemesis

import (
	"fmt"
	"strings"
	"time"

	"ordeal/world"
)

// pendingFault is a fault whose condition is not true yet.
type pendingFault struct {
	// record is the fault's index in runner.records.
	record int
	// began is the start of the wait.
	began world.Time
	// due is the deadline of the wait, which is never after the end of the run.
	due world.Time
	// cancel makes the target stop watching for the condition.
	cancel func()
}

// await arranges for a fault to be injected, in its own proc, when its condition becomes true.
func (r *runner) await(at int, f When) {
	var only Region // ID 0 matches all regions
	why := f.Cond.UnsupportedReason(r.t)
	if why == "" && f.Cond.SingleRegion {
		only = regionAt(r.t, f.Cond.Region)
		if only.ID == 0 {
			why = "no region is known"
		}
	}
	if why != "" {
		r.skip(at, why)
		return
	}
	onMatch := func(p world.Proc, seen Match) { r.onMatch(p, at, f, seen) }
	cancel, err := capability[StateWatch](r.t).Await(f.Cond, only.ID, onMatch)
	if err != nil {
		r.skip(at, err.Error())
		return
	}
	due := min(r.p.Now().Add(f.Within), r.start.Add(r.limit))
	r.waiting = append(r.waiting, pendingFault{record: at, due: due, began: r.p.Now(), cancel: cancel})
}

// stopWaiting removes a fault from the waiting list. It returns false if the fault was not on it.
func (r *runner) stopWaiting(at int) (w pendingFault, ok bool) {
	for i, w := range r.waiting {
		if w.record == at {
			r.waiting = append(r.waiting[:i:i], r.waiting[i+1:]...)
			return w, true
		}
	}
	return pendingFault{}, false
}

// skipTimedOut skips a fault whose wait has timed out.
func (r *runner) skipTimedOut(w pendingFault) {
	r.stopWaiting(w.record)
	w.cancel()
	f := r.records[w.record].Fault.(When)
	waited := r.p.Now().Sub(w.began)
	r.skip(w.record, fmt.Sprintf("waited %s for %v, which did not occur", formatSeconds(waited), f.Cond))
}

// onMatch injects and later heals a conditional fault in its own proc p.
func (r *runner) onMatch(p world.Proc, at int, f When, seen Match) {
	w, ok := r.stopWaiting(at)
	if !ok {
		return // the wait timed out at this same instant
	}
	r.injecting++
	defer func() { r.injecting-- }()
	r.records[at].AppliedAt = p.Now()
	took := p.Now().Sub(w.began).Truncate(time.Millisecond)
	what := strings.TrimSpace(fmt.Sprintf("%v %v", f.Cond, seen)) // a PD member has no region
	known := withoutEffect("%s after %s", what, formatSeconds(took))
	if r.inject(p, matchTarget{r.t, seen}, at, f.Fault, known) {
		p.Sleep(min(r.records[at].For, max(0, r.deadline().Sub(p.Now()))))
		r.heal(p, at)
	}
}
