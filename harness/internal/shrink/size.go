package shrink

import (
	"math"

	"ordeal/harness/runs"
	"ordeal/internal/phrase"
	"ordeal/internal/xslices"
	"ordeal/workloads"
	"ordeal/world"
)

// A run is small if it has at most this many operations and faults.
const (
	smallOperations = 20
	smallFaults     = 5
)

// size measures a run up to its failure, including what its steps and checks have done.
type size struct {
	// operations counts the operations of the clients, and the actions of steps that are no faults.
	operations int
	faults     int
	// events estimates the simulation's events. It is 0 if the run does not count them.
	events uint64
}

// sizeOf returns the size of a failed run.
func sizeOf(s *runs.Summary) size { return sizeUntil(s, s.FailureTime()) }

// EventsUntilFailure estimates the simulation's events up to the failure of a run.
func EventsUntilFailure(s *runs.Summary) uint64 { return sizeOf(s).events }

// sizeUntil returns the size of a run up to a time.
func sizeUntil(s *runs.Summary, end world.Time) (z size) {
	for _, f := range s.Faults {
		switch {
		case f.Skipped != "" || f.From() > end:
		case f.IsFault():
			z.faults++
		case f.Step > 0:
			z.operations++
		}
	}
	operations := s.Ops.Total()
	if s.Script != nil {
		for _, l := range s.Script.Lines {
			if s.Script.Origin.Add(l.At) > end {
				operations -= l.Result.Ops
			}
		}
	}
	z.operations += max(0, operations)
	if s.HasRecords() {
		z.events = uint64(float64(s.Events) * min(1, end.Seconds()/s.VirtualS))
	}
	return z
}

// isSmall reports whether a reader can follow the whole run.
func (z size) isSmall() bool { return z.operations <= smallOperations && z.faults <= smallFaults }

// isWithin reports whether z has neither more operations nor more faults than other.
func (z size) isWithin(other size) bool {
	return z.operations <= other.operations && z.faults <= other.faults
}

// isBetterThan reports whether a search should prefer z to other.
func (z size) isBetterThan(other size) bool {
	if z.isSmall() != other.isSmall() {
		return z.isSmall()
	}
	return z.weight() < other.weight()
}

// weight combines the numbers in a product, because the search reduces each of them by factors. The
// events count too, since a cheaper run allows more attempts. The offsets keep a number that is
// already small from outweighing the others.
func (z size) weight() float64 {
	operations := float64(z.operations + smallOperations/2)
	faults := float64(z.faults + smallFaults)
	return operations * faults * math.Sqrt(float64(z.events))
}

// lengthOf returns the number of faults, actions and requests up to the failure of a run. Of the
// final reads, it counts only those that the violation cites.
func lengthOf(s *runs.Summary) int {
	length := xslices.Count(s.Faults, func(f world.FaultRecord) bool {
		return (f.IsFault() || f.Step > 0) && f.Skipped == "" && f.From() <= s.FailureTime()
	})
	if s.Script == nil {
		return length + s.Ops.Total()
	}
	return length + xslices.Count(s.Script.Lines, func(l workloads.Line) bool {
		return l.Result.Involved || (l.Phase != workloads.FinalPhase && s.Script.Origin.Add(l.At) <= s.FailureTime())
	})
}

// Size describes the size of a run, such as "40 operations and 2 faults". If the clients have sent nothing, it
// counts what the steps have done before the failure instead.
func Size(s *runs.Summary) string {
	isAction := func(f world.FaultRecord) bool {
		return f.Step > 0 && f.Skipped == "" && !f.WasAttempted() && f.From() <= s.FailureTime()
	}
	work := phrase.Plural(s.Ops.Total(), "operation")
	if actions := xslices.Count(s.Faults, isAction); s.Ops.Total() == 0 && actions > 0 {
		work = phrase.Plural(actions, "action") + " of the test"
	}
	return work + " and " + phrase.Plural(s.Attempted(), "fault")
}
