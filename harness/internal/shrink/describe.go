package shrink

import (
	"ordeal/harness"
	"ordeal/internal/xslices"
	"ordeal/nemesis"
	"ordeal/workloads"
	"ordeal/world"
)

// lengthOf returns the number of faults, actions and requests up to the failure of a run. Of the
// final reads, it counts only those that the violation cites.
func lengthOf(s *harness.Summary) int {
	length := xslices.Count(s.Faults, func(f world.FaultRecord) bool {
		return (f.IsFault() || f.Step > 0) && f.Skipped == "" && f.From() <= s.FailureTime()
	})
	if s.Script == nil {
		return length + s.Ops.All()
	}
	for _, l := range s.Script.Lines {
		if l.Result.Involved || (l.Phase != workloads.FinalPhase && s.Script.Origin.Add(l.At) <= s.FailureTime()) {
			length++
		}
	}
	return length
}

// Size describes the size of a run, such as "40 operations and 2 faults". If the clients have sent nothing, it
// counts what the steps have done before the failure instead.
func Size(s *harness.Summary) string {
	isAction := func(f world.FaultRecord) bool {
		return f.Step > 0 && f.Skipped == "" && !f.WasAttempted() && f.From() <= s.FailureTime()
	}
	work := nemesis.Plural(s.Ops.All(), "operation")
	if actions := xslices.Count(s.Faults, isAction); s.Ops.All() == 0 && actions > 0 {
		work = nemesis.Plural(actions, "action") + " of the test"
	}
	return work + " and " + nemesis.Plural(s.Attempted(), "fault")
}
