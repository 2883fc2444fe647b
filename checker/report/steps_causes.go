package report

import (
	"cmp"
	"slices"

	"ordeal/internal/xslices"
	"ordeal/world"
)

// A run that was not shrunk has hundreds of faults and actions. The steps list those that concern the
// violation's Focus, and of these the ones nearest in time. The page's tables have the others.

// causeLimits bounds the faults, or the actions, among the steps.
type causeLimits struct {
	// total bounds them all.
	total int
	// direct bounds those of the relevance Direct. It leaves room for disturbances of the nodes.
	direct int
}

var (
	faultLimits  = causeLimits{total: 8, direct: 6}
	actionLimits = causeLimits{total: 16, direct: 12}
	// shrunkLimits applies to what has survived shrinking. If no more than total have, all are listed.
	shrunkLimits = causeLimits{total: 30, direct: 24}
)

const (
	// inertStepsMax bounds the actions without an effect, which can reveal a bug but hardly cause one.
	inertStepsMax = 2
	// remoteStepsMax bounds the faults, or the actions, that precede the step of the plan in which the
	// violation occurred. That step began on a healthy system.
	remoteStepsMax = 2
	// equalStepsMax bounds the steps with the same words, such as the attempts of one request.
	equalStepsMax = 2
	// familyTurn is the number of steps of one family that are chosen before the next family's turn.
	familyTurn = 3
)

// cause is a fault or an action that may have led to the violation.
type cause struct {
	step
	// index is the position among the faults, or among the actions.
	index int
	// family is the fault family, or "".
	family    string
	relevance Relevance
	// onData is set if it concerns the failed keys or their regions, rather than only nodes.
	onData bool
	// inert is set if it has certainly changed nothing.
	inert bool
}

// addFaults adds the faults and actions that may have caused the violation. Those of the nemesis have
// limits of their own, because the requests of a step would crowd them out.
func (l *stepList) addFaults() {
	var injected, actions []cause
	removed := 0
	for i, f := range l.d.Faults {
		switch {
		case l.d.isRemoved(i):
			removed++
		case f.HasSource():
			injected = append(injected, l.causeOf(f))
		default:
			actions = append(actions, l.causeOf(f))
		}
	}
	l.omit(removed, "fault", "that shrinking removed")
	l.addCauses(injected, "fault", faultLimits, l.d.Shrinking != nil)
	l.addCauses(actions, "action", actionLimits, l.d.isShrunk())
}

// causeOf returns a record as a possible cause.
func (l *stepList) causeOf(f world.FaultRecord) cause {
	data := f.Objects()
	data.Nodes = nil
	c := cause{family: cmp.Or(f.Variant, f.Kind), relevance: l.focus.RateFault(f), onData: l.focus.Rate(data, f.From(), f.To()) == Direct}
	c.step = step{
		timeRange: intervalOf(f),
		node:      itemAt(f.Nodes, 0),
		position:  f.Step,
		Kind:      stepAction,
		Actor:     cmp.Or(l.d.stageOfStep(f.Step).Name, f.StepName),
		Text:      clipTo(f.Description, requestMax),
		Result:    clipTo(f.Evidence, requestMax),
	}
	if f.IsFault() {
		c.Kind = stepFault
		c.Code = clip(cmp.Or(f.Named, f.Fault, f.Kind))
	}
	// Of overlapping faults, only one may be credited with the effect.
	inForce := f.Evidence != "" && f.To() >= l.onset.from
	if !f.HasSource() {
		c.inert = f.Inert()
	} else if f.Inert() && !inForce {
		c.relevance = Unrelated
	}
	return c
}

// addCauses adds the likeliest of the causes, and records how many it omits and why. thing names one
// of them. shrunk is set if they have survived shrinking.
func (l *stepList) addCauses(all []cause, thing string, limits causeLimits, shrunk bool) {
	for i := range all {
		all[i].index = i
	}
	earlier := xslices.Filter(all, func(c cause) bool { return c.from <= l.end })
	chosen := earlier
	if shrunk {
		limits = shrunkLimits
	}
	if !shrunk || len(earlier) > limits.total {
		related := xslices.Filter(earlier, func(c cause) bool { return c.relevance != Unrelated })
		chosen = l.chooseCauses(related, limits)
		l.omit(len(related)-len(chosen), thing, "further from the failure")
		l.omit(len(earlier)-len(related), thing, "without an effect on what failed")
	}
	l.omit(len(all)-len(earlier), thing, "after the failure")
	for _, c := range chosen {
		l.steps = append(l.steps, c.step)
	}
}

// chooseCauses returns those of the related causes that the limits admit, in their order.
func (l *stepList) chooseCauses(related []cause, limits causeLimits) []cause {
	var direct, indirect, inert, remote []cause
	for _, c := range related {
		isRemote := l.stage.Kind == AfterStage && c.position != l.stage.Step && c.to <= l.stage.From
		// Even a read can be the call whose response has revealed the violation.
		isCurrent := l.onset.distance(c.timeRange) == 0
		switch {
		case (isRemote || c.inert) && !c.onData && !isCurrent:
		case c.inert:
			inert = append(inert, c)
		case isRemote:
			remote = append(remote, c)
		case c.relevance == Direct:
			direct = append(direct, c)
		default:
			indirect = append(indirect, c)
		}
	}

	var chosen []cause
	choose := func(causes []cause, limit int) {
		chosen = append(chosen, head(l.rank(causes), min(limit, limits.total-len(chosen)))...)
	}
	choose(inert, inertStepsMax)
	choose(direct, limits.direct)
	choose(indirect, limits.total)
	choose(remote, remoteStepsMax)
	slices.SortFunc(chosen, func(a, b cause) int { return a.index - b.index })
	return chosen
}

// rank orders causes by their distance from the violation, and drops repetitions. The families take
// turns, so that a stream of requests cannot crowd out the one crash that preceded it.
func (l *stepList) rank(causes []cause) (ranked []cause) {
	equal := map[string]int{}
	inFamily := map[string]int{}
	turn := map[int]int{} // by cause.index
	for _, c := range nearest(causes, len(causes), l.onset, func(c cause) timeRange { return c.timeRange }) {
		words := c.Code + c.Text
		if equal[words] == equalStepsMax {
			continue
		}
		equal[words]++
		turn[c.index] = inFamily[c.family] / familyTurn
		inFamily[c.family]++
		ranked = append(ranked, c)
	}
	slices.SortStableFunc(ranked, func(a, b cause) int { return turn[a.index] - turn[b.index] })
	return ranked
}

// addStages adds the stages that explain the other steps, which must have been added: the steps of the
// plan to which they belong, the workload unless all its requests are listed, and the stage of the
// violation. In a shrunk run, or if the time of the violation is unknown, every step of the plan counts.
func (l *stepList) addStages() {
	var steps []step
	omitted := 0
	isAlone := len(l.steps) == 0
	listsAll := l.d.isShrunk() || !isTimed(l.v)
	// Without objects, nothing rules out a concurrent step.
	isUnexplained := l.stage.Kind == WorkloadStage && l.focus.Failed.IsZero()
	for _, s := range l.d.Stages {
		hasListed := slices.ContainsFunc(l.steps, func(listed step) bool { return listed.position == s.Step })
		var needed bool
		switch s.Kind {
		case DuringStage, AfterStage:
			isSuspect := s.Kind == DuringStage && isUnexplained
			needed = hasListed || s == l.stage || isSuspect || (listsAll && s.From <= l.end)
		case WorkloadStage:
			needed = s.From <= l.end && (l.omitsRequests || (s == l.stage && isAlone) || !isTimed(l.v))
		default:
			needed = s == l.stage && len(l.v.Ops) == 0
		}
		if needed {
			steps = append(steps, stageStep(s))
		} else if s.Step != 0 {
			omitted++
		}
	}
	l.omit(omitted, "other step", "of the plan")
	l.steps = append(steps, l.steps...) // a stage precedes what begins in the same instant
}

// stageStep returns the step that introduces a stage.
func stageStep(s Stage) step {
	introduction := step{timeRange: timeRange{from: s.From, to: s.To}, Kind: stepStage, Text: s.About}
	switch {
	case s.Step != 0:
		introduction.Kind = stepPlan
		introduction.Code = clip(s.Line)
	case s.Kind == CheckStage:
		introduction.Text = "the faults have ended, and the test begins its stage “" + s.Name + "”"
	}
	return introduction
}
