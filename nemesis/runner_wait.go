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
	// region is the ID of the region to which the wait is restricted, or 0.
	region uint64
	// cancel makes the target stop watching for the condition.
	cancel func()
}

// await arranges for a fault to be injected, in its own proc, when its condition becomes true.
func (r *runner) await(record int, f When) {
	var only Region // ID 0 matches all regions
	why := f.Cond.UnsupportedReason(r.t)
	if why == "" && f.Cond.SingleRegion {
		only = regionAt(r.t, f.Cond.Region)
		if only.ID == 0 {
			why = "no region is known"
		}
	}
	if why != "" {
		r.skip(record, why)
		return
	}
	due := min(r.p.Now().Add(f.Within), r.start.Add(r.limit))
	r.watch(pendingFault{record: record, due: due, began: r.p.Now(), region: only.ID}, f.Cond)
}

// watch makes a fault wait for the first state of c, which is the remainder of its condition.
func (r *runner) watch(w pendingFault, c Condition) {
	onMatch := func(p world.Proc, seen Match) { r.onMatch(p, w.record, c, seen) }
	var err error
	w.cancel, err = capability[StateWatch](r.t).Await(c, w.region, onMatch)
	if err != nil {
		r.skip(w.record, err.Error())
		return
	}
	r.waiting = append(r.waiting, w)
}

// stopWaiting removes a fault from the waiting list. It returns false if the fault was not on it.
func (r *runner) stopWaiting(record int) (w pendingFault, ok bool) {
	for i, w := range r.waiting {
		if w.record == record {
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

// onMatch runs in its own proc p when the first state of c is reached. It waits for the rest of c,
// and injects and later heals the fault.
func (r *runner) onMatch(p world.Proc, record int, c Condition, seen Match) {
	r.mu.Lock()
	defer r.mu.Unlock()
	w, ok := r.stopWaiting(record)
	if !ok {
		return // the wait timed out at this same instant
	}
	if c.Then != "" {
		r.watch(w, Condition{State: c.Then, After: c.After})
		return
	}
	r.injecting++
	defer func() { r.injecting-- }()
	f := r.records[record].Fault.(When)
	took := p.Now().Sub(w.began).Truncate(time.Millisecond)
	f.Cond.SingleRegion = false                                   // the match names the region
	f.Cond.After = 0                                              // the evidence has the time of the match instead
	what := strings.TrimSpace(fmt.Sprintf("%v %v", f.Cond, seen)) // a PD member has no region
	known := withoutEffect("%s after %s", what, formatSeconds(took))
	if c.After > 0 {
		r.unlocked(func() { p.Sleep(min(c.After, r.deadline().Sub(p.Now()))) })
	}

	r.records[record].AppliedAt = p.Now()
	inject := func(p world.Proc) bool {
		lasts := r.inject(p, matchTarget{r.t, seen}, record, f.Fault, known)
		if seen.Call != nil {
			seen.Call.Release(nil) // the client must not wait for the heal
		}
		return lasts
	}
	if has[Concurrent](r.t) {
		r.enqueue(queuedFault{record: record, inject: inject})
	} else if inject(p) {
		r.healLater(p, record)
	}
}
