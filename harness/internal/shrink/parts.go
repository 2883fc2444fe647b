package shrink

import (
	"cmp"
	"math"
	"slices"
	"strings"
	"time"
	"unicode"

	"ordeal/checker/report"
	"ordeal/nemesis"
	"ordeal/nemesis/fault"
	"ordeal/workloads"
	"ordeal/world"
)

// partKind is a kind of the things that shrinking can remove from a run.
type partKind int

const (
	// stepPart is a whole step of the plan.
	stepPart partKind = iota
	// faultPart is an entry of the schedule during the workload, or of the start.
	faultPart
	// actionPart is a piece of a step: an entry of its own schedule, a numbered action, or all actions
	// of one fault variant that have no number.
	actionPart
	// callPart is a call of one of the workload's clients.
	callPart
	// partKinds is the number of kinds.
	partKinds
)

// partID identifies a part within its run. Positions and numbers count from 1, and the fields that do
// not apply are zero.
type partID struct {
	// step is the position of the step in the plan, or nemesis.StartStep.
	step int
	// entry is the position of an entry in the schedule of the step or, without a step, of the plan.
	entry int
	// action is the number of an action of the step.
	action int
	// variant is the fault variant of actions of the step.
	variant string
	// call is the position of a line in the recorded script.
	call int
}

// A part is something that shrinking can remove from a run.
type part struct {
	partID
	// class groups similar parts. A rare one, such as a compaction, thus does not compete with
	// thousands of writes.
	class string
	// relevance rates how closely the part concerns the objects that have failed.
	relevance report.Relevance
	// distance is the time between the part and the failure or, for a call, the closest evidence.
	distance time.Duration
	// inert is set if the part has changed nothing, as a read or a rejected request does.
	inert bool
	// inFlight is set for a call that is in progress at a failure which cites no calls.
	inFlight bool
	// idle is set if the part has not even begun before the failure.
	idle bool
	// essential is set for the calls that the violation cites, and for the step and the action in which
	// it arose.
	essential bool
	// suspicion estimates how likely the failure is to need the part. It only orders the attempts, so
	// a wrong estimate costs time.
	suspicion float64
}

// The factors of part.suspicion, which is 1 for an essential part and 0 for an idle one.
const (
	directFactor    = 0.5
	indirectFactor  = 0.15
	unrelatedFactor = 0.02
	inertFactor     = 0.05
	inFlightFactor  = 1.9
	// sourceFactor derives the suspicion of a call from that of a later call which refers to it.
	sourceFactor = 0.7
	// halvingDistance is the distance at which the suspicion of a part is half that of a close one.
	halvingDistance = 2 * time.Second
	// classExponent makes the suspicion fall with the number of closer parts of the same class. The sum
	// of a class is then finite, since few parts of even a long run matter.
	classExponent = -1.5
)

// estimateSuspicion sets the suspicion of all parts.
func estimateSuspicion(parts []part) {
	byDistance := make([]*part, len(parts))
	for i := range parts {
		byDistance[i] = &parts[i]
	}
	slices.SortStableFunc(byDistance, func(a, b *part) int { return cmp.Compare(a.distance, b.distance) })

	type group struct {
		class  string
		factor float64
	}
	closer := map[group]float64{}
	for _, p := range byDistance {
		switch {
		case p.essential:
			p.suspicion = 1
		case !p.idle:
			g := group{class: p.class, factor: p.factor()}
			closer[g]++
			closeness := halvingDistance.Seconds() / (halvingDistance + p.distance).Seconds()
			p.suspicion = g.factor * math.Pow(closer[g], classExponent) * closeness
		}
	}
}

// factor returns the suspicion of the closest part that is like p.
func (p part) factor() float64 {
	factor := unrelatedFactor
	switch p.relevance {
	case report.Direct:
		factor = directFactor
	case report.Indirect:
		factor = indirectFactor
	}
	if p.inert {
		factor *= inertFactor
	}
	if p.inFlight {
		factor *= inFlightFactor
	}
	return factor
}

// listParts returns the parts of each kind, the least suspicious first. It omits those that trimmed
// removes anyway.
func (r failedRun) listParts() (parts [partKinds][]part) {
	parts[faultPart] = slices.Concat(r.entryParts(nemesis.StartStep, r.plan.Start), r.entryParts(0, r.plan.Schedule))
	for _, step := range r.stepsBegun() {
		pieces := slices.Concat(r.entryParts(step, r.plan.Steps[step-1].Schedule), r.actionParts(step))
		parts[actionPart] = append(parts[actionPart], pieces...)
		parts[stepPart] = append(parts[stepPart], r.wholeStep(step, pieces))
	}
	for _, list := range parts {
		estimateSuspicion(list)
	}
	if r.canScript() {
		parts[callPart] = r.callParts()
	}
	for _, list := range parts {
		slices.SortStableFunc(list, func(a, b part) int { return cmp.Compare(a.suspicion, b.suspicion) })
	}
	return parts
}

// entryParts returns the entries of a schedule. step is the position of its step, or 0.
func (r failedRun) entryParts(step int, schedule nemesis.Schedule) (parts []part) {
	records := map[int]world.FaultRecord{}
	for _, f := range r.summary.Faults {
		if f.Step == step {
			records[f.Entry] = f
		}
	}
	for i, e := range schedule {
		if step == 0 && r.failsDuringFaults() && e.At >= r.faultsNeeded() {
			continue
		}
		f, recorded := records[i]
		p := r.partOfFault(partID{step: step, entry: i + 1}, fault.VariantOf(e.Fault), f)
		p.inert = p.inert && recorded
		p.idle = r.summary.HasRecords() && (!recorded || f.Skipped != "" || f.From() > r.failedAt)
		parts = append(parts, p)
	}
	return parts
}

// partOfFault returns the part for a fault, given its record.
func (r failedRun) partOfFault(id partID, variant string, f world.FaultRecord) part {
	return part{
		partID:    id,
		class:     variant,
		relevance: r.summary.Focus.RateFault(f),
		distance:  max(0, r.failedAt.Sub(f.To())),
		inert:     f.Inert() && f.To() < r.failedAt, // an active fault lacks its evidence
	}
}

// actionParts returns the parts that the actions of the step at a position form.
func (r failedRun) actionParts(step int) (parts []part) {
	index := map[partID]int{}
	partOf := func(id partID) *part {
		if _, exists := index[id]; !exists {
			index[id] = len(parts)
			parts = append(parts, part{partID: id, inert: true, idle: true})
		}
		return &parts[index[id]]
	}
	for _, number := range r.plan.Steps[step-1].Only {
		partOf(partID{step: step, action: number}).idle = r.summary.HasRecords()
	}

	for _, f := range r.summary.Faults {
		id := partID{step: step, action: f.Action}
		if f.Action == 0 {
			id.variant = f.Variant
		}
		if f.Step != step || f.Entry != fault.NoEntry || id == (partID{step: step}) || f.From() > r.failedAt {
			continue
		}
		p := partOf(id)
		p.class = classOf(f)
		p.relevance = max(p.relevance, r.summary.Focus.RateFault(f))
		p.distance = max(0, r.failedAt.Sub(f.To()))
		p.inert = p.inert && f.Inert() && f.To() < r.failedAt // the response itself may be the failure
		p.idle = false
		p.essential = p.essential || r.revealsFailure(f)
	}
	return parts
}

// classOf returns the class of an action: its step, and the first two words of its text, such as
// "sends LeaseGrant".
func classOf(f world.FaultRecord) string {
	words := strings.FieldsFunc(cmp.Or(f.Fault, f.Description), func(r rune) bool { return !unicode.IsLetter(r) })
	return f.StepName + " " + strings.Join(words[:min(2, len(words))], " ")
}

// wholeStep returns the part for the step at a position, given its pieces.
func (r failedRun) wholeStep(step int, pieces []part) part {
	p := part{
		partID:    partID{step: step},
		class:     r.plan.Steps[step-1].Name,
		relevance: report.Indirect, // a step also does things that it does not record
		distance:  r.failedAt.Sub(r.summary.Times.FaultsEnd),
		essential: step == r.failingStep(),
	}
	if stage, found := r.stageOf(step); found {
		p.distance = r.failedAt.Sub(secondsToTime(stage.EndS))
	}
	if r.failsDuringFaults() || p.distance < 0 {
		p.distance = 0
	}
	for _, piece := range pieces {
		if !piece.idle {
			p.relevance = max(p.relevance, piece.relevance)
		}
	}
	return p
}

// callParts returns the recorded calls that a script can repeat, with their suspicion.
func (r failedRun) callParts() []part {
	script := r.summary.Script
	var cited world.Objects
	evidenceTimes := []time.Duration{r.failedAt.Sub(script.Origin)}
	for _, l := range script.Lines {
		if l.Result.Involved {
			cited = cited.Union(world.Objects{Keys: l.Result.Keys})
			evidenceTimes = append(evidenceTimes, l.At)
		}
	}

	parts := make([]part, len(script.Lines))
	for i, l := range script.Lines {
		objects := world.Objects{Keys: l.Result.Keys}
		sent := script.Origin.Add(l.At)
		parts[i] = part{
			partID:    partID{call: i + 1},
			class:     l.Workload + " " + string(l.Phase) + " " + l.Name(),
			relevance: r.summary.Focus.Rate(objects, sent, script.Origin.Add(l.End())),
			distance:  distanceToClosest(l.At, evidenceTimes),
			inert:     l.Result.Inert && len(evidenceTimes) > 1, // otherwise a read may have caused the failure
			idle:      sent > r.failedAt || l.Phase == workloads.FinalPhase,
			inFlight:  len(evidenceTimes) == 1 && script.Origin.Add(l.End()) >= r.failedAt,
			essential: l.Result.Involved,
		}
		if cited.SharesKeys(objects) {
			parts[i].relevance = report.Direct
		}
	}
	estimateSuspicion(parts)
	for i, sources := range slices.Backward(script.Sources()) {
		for _, source := range sources {
			parts[source].suspicion = max(parts[source].suspicion, sourceFactor*parts[i].suspicion)
		}
	}

	return slices.DeleteFunc(parts, func(p part) bool {
		l := script.Lines[p.call-1]
		return l.Phase == workloads.FinalPhase || (r.failsDuringFaults() && l.At >= r.faultsNeeded())
	})
}

// distanceToClosest returns the distance between at and the closest of the times.
func distanceToClosest(at time.Duration, times []time.Duration) time.Duration {
	distance := time.Duration(math.MaxInt64)
	for _, t := range times {
		distance = min(distance, (t - at).Abs())
	}
	return distance
}
