package nemesis

import (
	"fmt"
	"strings"
	"time"

	"ordeal/world"
)

// pendingFault is a fault whose condition is not true yet.
type pendingFault struct {
	row *row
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
func (r *runner) await(w *row, f When) {
	var only Region // ID 0 matches all regions
	why := f.Cond.UnsupportedReason(r.t)
	if why == "" && f.Cond.SingleRegion {
		only = regionAt(r.t, f.Cond.Region)
		if only.ID == 0 {
			why = "no region is known"
		}
	}
	if why != "" {
		r.skip(w, why)
		return
	}
	due := min(r.p.Now().Add(f.Within), r.start.Add(r.limit))
	r.watch(pendingFault{row: w, due: due, began: r.p.Now(), region: only.ID}, f.Cond)
}

// watch makes a fault wait for the first state of c, which is the remainder of its condition.
func (r *runner) watch(pending pendingFault, c Condition) {
	onMatch := func(p world.Proc, seen Match) { r.onMatch(p, pending.row, c, seen) }
	var err error
	pending.cancel, err = capability[StateWatch](r.t).Await(c, pending.region, onMatch)
	if err != nil {
		r.skip(pending.row, err.Error())
		return
	}
	r.waiting = append(r.waiting, pending)
}

// stopWaiting removes a fault from the waiting list. It returns false if the fault was not on it.
func (r *runner) stopWaiting(w *row) (pending pendingFault, ok bool) {
	for i, pending := range r.waiting {
		if pending.row == w {
			r.waiting = append(r.waiting[:i:i], r.waiting[i+1:]...)
			return pending, true
		}
	}
	return pendingFault{}, false
}

// skipTimedOut skips a fault whose wait has timed out.
func (r *runner) skipTimedOut(pending pendingFault) {
	r.stopWaiting(pending.row)
	pending.cancel()
	f := pending.row.Fault.(When)
	waited := r.p.Now().Sub(pending.began)
	r.skip(pending.row, fmt.Sprintf("waited %s for %v, which did not occur", formatSeconds(waited), f.Cond))
}

// onMatch runs in its own proc p when the first state of c is reached. It waits for the rest of c,
// and injects and later heals the fault.
func (r *runner) onMatch(p world.Proc, w *row, c Condition, seen Match) {
	r.mu.Lock()
	defer r.mu.Unlock()
	pending, ok := r.stopWaiting(w)
	if !ok {
		return // the wait timed out at this same instant
	}
	if c.Then != "" {
		r.watch(pending, Condition{State: c.Then, After: c.After})
		return
	}
	r.injecting++
	defer func() { r.injecting-- }()
	f := w.Fault.(When)
	took := p.Now().Sub(pending.began).Truncate(time.Millisecond)
	f.Cond.SingleRegion = false // the match names the region
	f.Cond.After = 0            // the evidence has the time of the match instead
	what := strings.TrimSpace(fmt.Sprintf("%v %v", f.Cond, describeMatch(r.t, seen)))
	known := withoutEffect("%s after %s", what, formatSeconds(took))
	if c.After > 0 {
		r.unlocked(func() { p.Sleep(min(c.After, r.deadline().Sub(p.Now()))) })
	}

	inject := func(p world.Proc) bool {
		lasts := r.inject(p, matchTarget{r.t, seen}, w, known)
		if seen.Call != nil {
			seen.Call.Release(nil) // the client must not wait for the heal
		}
		return lasts
	}
	if has[Concurrent](r.t) {
		r.enqueue(queuedFault{row: w, inject: inject})
	} else if inject(p) {
		r.healLater(p, w)
	}
}
