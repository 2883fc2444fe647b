package driver

import (
	"cmp"
	"math"
	"slices"
	"time"

	"ordeal/nemesis"
	"ordeal/workloads"
)

// A part is a call or a fault of a scripted run.
type part struct {
	// line is nil for a fault.
	line *workloads.Line
	// fault is unused for a call.
	fault nemesis.Entry
	// needed is the estimated probability that the failure needs the part.
	needed float64
}

// The initial estimates of part.needed. They only order the attempts: a wrong estimate costs time.
// Each applies to the part of its class that is closest to the failure; see decay.
const (
	// evidenceNeeded applies to all calls that the violation cites.
	evidenceNeeded = 0.7
	// relatedNeeded applies to a change of a key that those calls use.
	relatedNeeded = 0.3
	// changeNeeded applies to any other change by a workload.
	changeNeeded = 0.1
	// generatedNeeded applies to a generated operation. There are dozens of classes of them.
	generatedNeeded = 0.02
	// faultNeeded applies to a fault that took effect.
	faultNeeded = 0.2
	// inertFactor scales the estimate of a call or a fault that changed nothing.
	inertFactor = 0.05
	// sourceFactor derives the estimate of a call from that of a later call which refers to it.
	sourceFactor = 0.7
)

// decay returns the factor for the estimate of a part, given the number of parts of its class that
// are closer to the failure. The factors have a finite sum, since few parts of even a long run matter.
func decay(closer int) float64 { return math.Pow(float64(closer+1), -1.5) }

// faultParts returns the faults of a schedule, given those that took effect.
func faultParts(all, effective nemesis.Schedule) []part {
	parts := make([]part, len(all))
	later := map[string]int{}
	for i, e := range slices.Backward(all) {
		family := nemesis.FamilyOf(e.Fault)
		parts[i] = part{fault: e, needed: faultNeeded * decay(later[family])}
		if slices.ContainsFunc(effective, func(o nemesis.Entry) bool { return o.At == e.At }) {
			later[family]++
		} else {
			parts[i].needed *= inertFactor
		}
	}
	return parts
}

// evidence describes the calls that a violation cites.
type evidence struct {
	// keys holds the keys of the calls.
	keys map[string]bool
	// times holds the times of the calls, and the end of the fault phase.
	times []time.Duration
}

// evidenceIn returns the evidence in a script whose fault phase lasts until end.
func evidenceIn(script *workloads.Script, end time.Duration) evidence {
	e := evidence{keys: map[string]bool{}, times: []time.Duration{end}}
	for _, l := range script.Lines {
		if !l.Result.Involved {
			continue
		}
		e.times = append(e.times, l.At)
		for _, key := range l.Result.Keys {
			e.keys[key] = true
		}
	}
	return e
}

// distanceTo returns the time between a call and the closest evidence.
func (e evidence) distanceTo(l *workloads.Line) time.Duration {
	distance := time.Duration(math.MaxInt64)
	for _, at := range e.times {
		distance = min(distance, (at - l.At).Abs())
	}
	return distance
}

// callClass groups similar calls. A rare call, such as a compaction, thus does not compete with
// thousands of writes.
type callClass struct {
	workload string
	name     string
	// needed is the estimate for the closest call.
	needed float64
}

// classOf returns the class of a call.
func (e evidence) classOf(l *workloads.Line) callClass {
	class := callClass{workload: l.Workload, name: l.Name(), needed: changeNeeded}
	if l.Kind == workloads.CallGenerated {
		class.needed = generatedNeeded
	} else if slices.ContainsFunc(l.Result.Keys, func(key string) bool { return e.keys[key] }) {
		class.needed = relatedNeeded
	}
	if l.Result.Inert {
		class.needed *= inertFactor
	}
	return class
}

// callParts returns the calls of a recorded script that c can repeat, in order.
func callParts(script *workloads.Script, c candidate) []part {
	e := evidenceIn(script, c.Duration)
	parts := make([]part, len(script.Lines))
	var ranked []*part
	for i := range script.Lines {
		l := &script.Lines[i]
		if l.Phase != workloads.FinalPhase && (l.At <= c.Duration || !c.Unhealed || l.Result.Involved) {
			parts[i].line = l
			ranked = append(ranked, &parts[i])
		}
	}
	slices.SortStableFunc(ranked, func(a, b *part) int {
		return cmp.Compare(e.distanceTo(a.line), e.distanceTo(b.line))
	})

	closer := map[callClass]int{}
	for _, p := range ranked {
		if p.line.Result.Involved {
			p.needed = evidenceNeeded
			continue
		}
		class := e.classOf(p.line)
		p.needed = class.needed * decay(closer[class])
		closer[class]++
	}
	for i, sources := range slices.Backward(script.Sources()) {
		for _, source := range sources {
			parts[source].needed = max(parts[source].needed, sourceFactor*parts[i].needed)
		}
	}
	return slices.DeleteFunc(parts, func(p part) bool { return p.line == nil })
}

// certainlyNeeded is the estimate from which a part is kept without further attempts.
const certainlyNeeded = 0.9

// chooseRemoval returns the indexes of the parts to remove next, and the probability that the
// failure needs none of them. It maximizes the expected logarithm of the factor by which the run
// shrinks. The list is empty if all parts are needed.
func chooseRemoval(parts []part) (removed []int, unneeded float64) {
	var order []int
	for i, p := range parts {
		if p.needed < certainlyNeeded {
			order = append(order, i)
		}
	}
	slices.SortStableFunc(order, func(a, b int) int { return cmp.Compare(parts[a].needed, parts[b].needed) })

	probability := 1.0
	bestGain := 0.0
	for n, i := range order {
		probability *= 1 - parts[i].needed
		gain := probability * math.Log(float64(len(parts)+1)/float64(len(parts)-n))
		if gain > bestGain {
			bestGain = gain
			removed = order[:n+1]
			unneeded = probability
		}
	}
	return removed, unneeded
}

// withoutParts returns a copy of parts without those at the given indexes.
func withoutParts(parts []part, removed []int) (kept []part) {
	isRemoved := make([]bool, len(parts))
	for _, i := range removed {
		isRemoved[i] = true
	}
	for i, p := range parts {
		if !isRemoved[i] {
			kept = append(kept, p)
		}
	}
	return kept
}
