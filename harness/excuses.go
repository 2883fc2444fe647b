package harness

import (
	"fmt"
	"slices"
	"time"

	"ordeal/harness/runs"
	"ordeal/workloads"
	"ordeal/world"
)

// A check may pass over misbehavior only with an excuse that cites the record: an injected fault, a
// measured stall of the machine, or a declaration of the user. A late response or an error is no
// excuse, because the tested code can produce it. Summary.Excused counts the excuses of a run.

// excuse counts n excuses. reason has the form "what (cause)", such as "exit (disk error)". It must
// not contain nodes, keys or times, because a search adds up the counts of its runs.
func (vd *verdict) excuse(reason string, n int) {
	if n != 0 {
		vd.excused = runs.AddCounts(vd.excused, map[string]int{reason: n})
	}
}

// excuseOf returns the reason of a client's excuse.
func excuseOf(what string, cause workloads.Cause) string { return fmt.Sprintf("%s (%s)", what, cause) }

// stalls returns the measured stalls so far, in order. There are none in simulated time.
func (rec *record) stalls() []period { return rec.env.stallMeter.list() }

// hasStalledRecently reports whether stalls would excuse an outage within the latest limit for a recovery.
func (rec *record) hasStalledRecently() bool {
	limit := rec.cfg.recoveryLimit()
	excuses := excusesOf(rec.stalls(), limit)
	return len(excuses) > 0 && rec.env.Now().Sub(excuses[len(excuses)-1].To) < limit
}

// sizeOf returns the sum of the sizes that a cause has had for a client since a time. isKnown is false
// if the cause has occurred with an unknown size.
func (rec *record) sizeOf(cause workloads.Cause, client int, since world.Time) (sum time.Duration, isKnown bool) {
	if cause == workloads.MachineStall {
		return 0, !slices.ContainsFunc(rec.stalls(), func(s period) bool { return s.to >= since })
	}
	for _, f := range rec.env.table.All {
		hadNoEffect := f.Inert() && !f.Active // the effect of an active fault may not be known yet
		if hadNoEffect {
			continue
		}
		var largest time.Duration // a jump of several clocks counts once
		for _, i := range f.Impairments {
			last := i.To() // a clock jumps when its offset begins, and when it is corrected
			if i.Lasting && cause == workloads.ClockFault {
				last = i.From()
			}
			if last < since || !isCause(i, cause, client) {
				continue
			}
			size, isKnown := i.Size()
			if !isKnown {
				return 0, false
			}
			largest = max(largest, size)
		}
		sum += largest
	}
	return sum, true
}

// isCause reports whether an impairment is the given cause for a client.
func isCause(i world.Impairment, cause workloads.Cause, client int) bool {
	if cause == workloads.ClockFault {
		return i.Kind == world.ClockChanged
	}
	return i.Kind == world.ClientImpaired && i.Halts && i.Client == client
}
