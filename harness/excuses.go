package harness

import (
	"fmt"
	"slices"

	"ordeal/workloads"
	"ordeal/world"
)

// A check may pass over misbehavior only with an excuse that cites the record: an injected fault, a
// measured stall of the machine, or a declaration of the user. A late response or an error is no
// excuse, because the tested code can produce it. Summary.Excused counts the excuses of a run.

// clientPauseVariant is the only fault that keeps a live client from running.
const clientPauseVariant = "pause/client"

// excuse counts n excuses. reason has the form "what (cause)", such as "exit (disk error)". It must
// not contain nodes, keys or times, because a search adds up the counts of its runs.
func (vd *verdict) excuse(reason string, n int) {
	if n == 0 {
		return
	}
	if vd.excused == nil {
		vd.excused = map[string]int{}
	}
	vd.excused[reason] += n
}

// stall is a period in which the machine did not run the harness.
type stall struct{ from, to world.Time }

// stalls returns the measured stalls so far, in order. There are none in simulated time.
func (rec *record) stalls() []stall { return rec.env.stallMeter.list() }

// shows reports whether the record shows a cause for a client at any moment since a time.
func (rec *record) shows(cause workloads.Cause, client int, since world.Time) bool {
	if cause == workloads.MachineStall {
		return slices.ContainsFunc(rec.stalls(), func(s stall) bool { return s.to >= since })
	}
	for _, f := range rec.env.table.All {
		if f.To() >= since && isCause(f, cause, client) {
			return true
		}
	}
	return false
}

// isCause reports whether a fault is the given cause for a client.
func isCause(f world.FaultRecord, cause workloads.Cause, client int) bool {
	if f.Inert() && !f.Active { // the effect of an active fault may not be known yet
		return false
	}
	return slices.ContainsFunc(f.Impairments, func(i world.Impairment) bool {
		if cause == workloads.ClockFault {
			return i.Kind == world.ClockChanged
		}
		return f.Variant == clientPauseVariant && i.Client == client
	})
}

// excuseFor returns workloads.Ctx.Excuse for a client.
func (cl *clients) excuseFor(client int) func(string, world.Time, ...workloads.Cause) bool {
	return func(what string, since world.Time, causes ...workloads.Cause) bool {
		for _, cause := range causes {
			if cl.record.shows(cause, client, since) {
				cl.verdict.excuse(fmt.Sprintf("%s (%s)", what, cause), 1)
				return true
			}
		}
		return false
	}
}
