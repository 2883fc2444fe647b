package report

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"ordeal/checker"
	"ordeal/internal/xslices"
	"ordeal/world"
)

// A run has hundreds of faults, changes, actions and requests. One score ranks them as causes of
// the violation. It is the product of three ratings: what the thing is, which objects it has
// touched, and when it happened. Having survived shrinking adds to the score.
//
// The scores are judgments, and not measured probabilities. Separate limits for faults, actions and
// requests would each be filled whether or not their entries matter, so generated calls would bury
// the counterexample. Nearness alone would list the repeated attempts to repair a loss, and omit
// the loss.

// The ratings. Only their proportions matter.
const (
	likely    = 1.0
	plausible = 0.7
	possible  = 0.45
	unlikely  = 0.15
)

const (
	// halfRatingDistance is the distance from the counterexample that halves the rating of a time.
	halfRatingDistance = 500 * time.Millisecond
	// repetitionFactor lowers the other scores of a family whenever one of its members is chosen,
	// so that a series of transfers cannot crowd out the one crash before it.
	repetitionFactor = 0.6
	// sharePerCause is the share of the best score that a cause needs for each one chosen before
	// it. The longer the list, the better the reason that it takes to extend it.
	sharePerCause = 0.11
	// changeScoreMin is the score below which a change cannot explain a wrong response, even if
	// nothing else does. Every region has had a split and an election at some time.
	changeScoreMin = 0.1
	// fewSurvivors is the number of things of one kind up to which all that survive shrinking are
	// likely to be needed.
	fewSurvivors = 6
	// sameInstant is the precision with which the seconds of a record match a time.
	sameInstant = time.Microsecond
)

// cause is something that may have led to the violation.
type cause struct {
	reportStep
	// family groups the causes that resemble each other.
	family string
	// rating is the product of the three ratings.
	rating float64
	// survival is the evidence from shrinking that the failure needs it, from 0 to likely.
	survival float64
}

// score returns the value by which the causes are ranked.
func (c cause) score() float64 { return c.rating + c.survival }

// chooseCauses returns the steps of the best causes, at most limit, in the order of the argument.
func chooseCauses(all []cause, limit int) []reportStep {
	var chosen []int
	bestScore := 0.0
	for len(chosen) < min(limit, len(all)) {
		next := 0
		for i := range all {
			if all[i].score() >= all[next].score() {
				next = i
			}
		}
		c := all[next]
		bestScore = max(bestScore, min(c.score(), likely))
		if c.score() <= bestScore*min(sharePerCause*float64(len(chosen)), plausible) {
			break
		}
		chosen = append(chosen, next)
		all[next].rating, all[next].survival = 0, 0
		for i := range all {
			if other := &all[i]; other.Code == c.Code && other.Text == c.Text {
				other.rating = 0
			} else if other.family == c.family {
				other.rating *= repetitionFactor
			}
		}
	}
	slices.Sort(chosen)
	return xslices.Map(chosen, func(i int) reportStep { return all[i].reportStep })
}

// ranking rates the possible causes of a violation.
type ranking struct {
	*stepList
	focus Focus
	// serving lists the nodes that have failed, or have served the counterexample.
	serving []world.NodeID
	// holders lists the nodes that have held the failed keys. It is empty if they are unknown.
	holders []world.NodeID
	// focalTimes holds the times near which a cause is likeliest.
	focalTimes []timeRange
	// period extends from the first step of the counterexample to the onset of the violation.
	period timeRange
	// injected is the result of lastInjectedError.
	injected int
}

// newRanking returns the ranking for a list that has only the steps of the counterexample.
func newRanking(l *stepList) *ranking {
	r := &ranking{stepList: l, focus: NewFocus(l.v, l.d.Ranges), period: onset(l.v)}
	r.serving = slices.Clone(r.focus.Failed.Nodes)
	r.focalTimes = []timeRange{instant(r.period.to)}
	for _, s := range l.steps {
		r.serving = append(r.serving, s.nodes...)
		if s.from == 0 || s.from > r.period.to {
			continue
		}
		r.period.from = min(r.period.from, s.from)
		if s.to == Open {
			s.to = s.from
		}
		r.focalTimes = append(r.focalTimes, s.timeRange)
	}
	for _, held := range l.d.Ranges {
		if r.focus.covers(held) && held.From <= l.end {
			r.holders = append(r.holders, held.Stores...)
		}
	}
	r.injected = r.lastInjectedError()
	return r
}

// lastInjectedError returns the index in Data.Faults of the last error that was injected into a serving
// node before the violation, or else into any node, or -1. It is a step whatever its age, because a node
// may mishandle an error long before that shows.
func (r *ranking) lastInjectedError() int {
	last := -1
	isServing := func(n world.NodeID) bool { return slices.Contains(r.serving, n) }
	for i, f := range slices.Backward(r.d.Faults) {
		if !f.InjectedError || f.From() > r.end {
			continue
		}
		if slices.ContainsFunc(f.Nodes, isServing) {
			return i
		}
		last = max(last, i)
	}
	return last
}

// causes returns everything that may have led to the violation.
func (r *ranking) causes() []cause {
	changes := r.changeCauses()
	records := slices.DeleteFunc(r.recordCauses(), func(c cause) bool { return creditChange(changes, c) })
	changes = slices.DeleteFunc(changes, func(c cause) bool { return len(r.v.Ops) > 0 && c.score() < changeScoreMin })
	return slices.Concat(records, r.operatorCauses(), changes, r.hiddenCauses(), r.requestCauses())
}

// rateTime rates the interval of a cause.
func (r *ranking) rateTime(during timeRange) (rating float64) {
	if !isTimed(r.v) {
		return likely
	}
	if r.period.distance(during) == 0 {
		rating = plausible
	} else if r.stage.Kind == AfterStage && during.from >= r.stage.From {
		rating = possible // that step began on a healthy system
	}
	for _, focal := range r.focalTimes {
		distance := focal.distance(during).Seconds() / halfRatingDistance.Seconds()
		rating = max(rating, likely/(1+distance))
	}
	if len(r.v.Ops) > 1 && during.to < r.period.from {
		rating *= plausible // it was over before the counterexample began
	}
	return rating
}

// rateObjects rates the objects that a cause has touched during an interval.
func (r *ranking) rateObjects(o world.Objects, during timeRange) float64 {
	touches := func(nodes []world.NodeID) bool {
		return slices.ContainsFunc(o.Nodes, func(n world.NodeID) bool { return slices.Contains(nodes, n) })
	}
	switch {
	case r.rateData(o, during) == Direct:
		return likely
	case r.stage.Kind == AfterStage && during.to < r.stage.From:
		return unlikely * unlikely // that step began on a healthy system
	case touches(r.serving):
		return likely
	case r.focus.Rate(o, during.from, during.to) == Unrelated:
		return 0
	case len(r.holders) > 0 && !touches(r.holders):
		return unlikely
	}
	return possible
}

// rateData returns the relevance of the keys and regions among some objects.
func (r *ranking) rateData(o world.Objects, during timeRange) Relevance {
	o.Nodes = nil
	return r.focus.Rate(o, during.from, during.to)
}

// creditSurvivors sets the survival of causes of one kind that shrinking has left. If it has left
// many, or has run out of time, it has shown little about any of them.
func (r *ranking) creditSurvivors(survivors []cause) {
	share := min(1, fewSurvivors/float64(len(survivors)))
	if r.d.Shrinking.TimedOut {
		share *= possible
	}
	for i := range survivors {
		survivors[i].survival = likely * share * share
	}
}

// changeCauses returns the changes that began before the violation.
func (r *ranking) changeCauses() (all []cause) {
	for _, change := range r.d.Changes {
		during := timeRange{from: knownTime(cmp.Or(change.Began, change.At)), to: knownTime(change.At)}
		if during.from > r.end {
			continue
		}
		c := cause{family: string(change.Kind), reportStep: reportStep{
			timeRange: during,
			node:      itemAt(change.Nodes, len(change.Nodes)-1),
			nodes:     change.Nodes,
			regions:   change.Objects().Regions,
			Kind:      stepChange,
			Label:     string(change.Kind),
			Text:      clip(change.Text),
		}}
		c.rating = r.rateChange(change, during) * r.rateTime(during)
		if change.Kind == world.Election { // it mostly follows from another cause
			c.rating *= plausible
		}
		all = append(all, c)
	}
	return all
}

// rateChange rates the objects of a change. Its nodes count only if no key or region has failed.
func (r *ranking) rateChange(c Change, during timeRange) float64 {
	objects := c.Objects()
	keys := r.focus.Failed.Keys
	isExcepted := func(key string) bool { return slices.Contains(c.Except, key) }
	switch {
	case len(keys) > 0 && xslices.Count(keys, isExcepted) == len(keys):
		return 0
	case !r.d.hasSeveralRegions(), slices.ContainsFunc(keys, c.Affects):
		return likely
	case r.rateData(objects, during) == Indirect:
		objects.Nodes = c.Nodes
	}
	return r.rateObjects(objects, during)
}

// operatorCauses returns PD's operators on the failed regions that had not finished by the
// violation. The changes show the others. An attempt explains a wrong response less often than it
// explains an outage.
func (r *ranking) operatorCauses() (all []cause) {
	for _, o := range r.d.Operators {
		during := timeRange{from: o.From, to: min(o.To, r.end)}
		hasFinished := o.Outcome == Finished && o.To < r.end
		if o.From > r.end || hasFinished || !r.focus.hasRegion(o.Region, during) {
			continue
		}
		c := cause{family: "operator", rating: plausible * r.rateTime(during), reportStep: reportStep{
			timeRange: during,
			regions:   []uint64{o.Region},
			Kind:      stepChange,
			Label:     o.Kind,
			Text:      clip(fmt.Sprintf("PD tries to change region %d: %s", o.Region, o.Steps)),
		}}
		if len(r.v.Ops) > 0 {
			c.rating *= possible
		}
		c.addNote(o.Why)
		all = append(all, c)
	}
	return all
}

// changeByFamily has the kind of change that the faults of a family request.
var changeByFamily = map[string]world.ChangeKind{
	"transfer-leader": world.LeaderTransfer,
	"conf-change":     world.MembershipChange,
	"split":           world.RegionSplit,
	"merge":           world.RegionMerge,
}

// creditChange reports whether a fault has done nothing but request one of the changes. The last
// such change then stands for both.
func creditChange(changes []cause, fault cause) bool {
	if len(fault.impairments) > 0 {
		return false
	}
	isOfFault := func(region uint64) bool { return slices.Contains(fault.regions, region) }
	for i, c := range slices.Backward(changes) {
		isSameKind := c.family == string(changeByFamily[fault.family])
		if isSameKind && c.distance(fault.timeRange) == 0 && slices.ContainsFunc(c.regions, isOfFault) {
			changes[i].survival = max(c.survival, fault.survival)
			changes[i].addNote("requested by " + cmp.Or(fault.Actor, "the fault "+fault.Code))
			return true
		}
	}
	return false
}

// recordCauses returns the faults and actions that may have had an effect before the violation.
func (r *ranking) recordCauses() []cause {
	var faults, actions []cause
	for i, f := range r.d.Faults {
		if i == r.injected || r.d.isRemoved(i) || f.From() > r.end || r.isFailedCall(f) || !r.mayMatter(f) {
			continue
		}
		c := cause{reportStep: r.recordStep(f), family: cmp.Or(f.Kind, f.Fault, f.StepName)}
		if !f.IsFault() { // the actions of a step resemble each other only if they have the same targets
			c.family += fmt.Sprint(f.Nodes)
		}
		c.rating = r.rateRecord(f) * r.rateObjects(f.Objects(), c.timeRange) * r.rateTime(c.timeRange)
		if f.HasSource() {
			faults = append(faults, c)
		} else {
			actions = append(actions, c)
		}
	}
	if r.d.Shrinking != nil {
		r.creditSurvivors(faults)
	}
	if r.d.isShrunk() {
		r.creditSurvivors(actions)
	}
	return append(faults, actions...)
}

// isFailedCall reports whether a record is that of the violation's call, which is a step already.
func (r *ranking) isFailedCall(f world.FaultRecord) bool {
	return r.v.Call != nil && !f.HasSource() && f.From().Sub(r.v.Call.Sent).Abs() < sameInstant
}

// reveals reports whether a record is that of an action whose result has revealed the violation.
func (r *ranking) reveals(f world.FaultRecord) bool {
	return !f.HasSource() && len(r.v.Ops) == 0 && r.v.Call == nil && f.To().Sub(r.end).Abs() < sameInstant
}

// mayMatter reports whether a record may have had an effect, or has revealed the violation.
func (r *ranking) mayMatter(f world.FaultRecord) bool {
	if !f.Inert() || r.reveals(f) {
		return true
	}
	if !f.HasSource() {
		return false
	}
	if len(f.Impairments) == 0 { // a request that the failure has interrupted lacks its evidence
		return f.Active || (f.Evidence != "" && f.To() >= r.end)
	}
	// Of overlapping impairments, only one may be credited with the effect. A crash that is merely
	// armed has none.
	isInForce := func(i world.Impairment) bool { return i.Kind != world.NodeDisturbed && i.To() >= r.period.from }
	return r.d.isShrunk() || slices.ContainsFunc(f.Impairments, isInForce)
}

// isOfOtherClient reports whether an impairment is that of a client outside the counterexample.
func (r *ranking) isOfOtherClient(i world.Impairment) bool {
	isOwn := func(o checker.Op) bool { return o.Client == i.Client }
	return i.Kind == world.ClientImpaired && len(r.v.Ops) > 0 && !slices.ContainsFunc(r.v.Ops, isOwn)
}

// rateRecord rates what a fault or an action is.
func (r *ranking) rateRecord(f world.FaultRecord) float64 {
	isSevere := func(i world.Impairment) bool { return !i.Mild && i.Kind != world.NodeSlowed }
	isMild := len(f.Impairments) > 0 && !slices.ContainsFunc(f.Impairments, isSevere)
	switch {
	case r.reveals(f):
		return likely
	case len(f.Impairments) == 1 && r.isOfOtherClient(f.Impairments[0]):
		return unlikely
	case f.Inert():
		return possible
	case isMild:
		return plausible
	case f.IsFault():
		return likely
	case f.Step == 0, f.Step == r.stage.Step: // an event of a node, or an action of the failed step
		return plausible
	case r.focus.Failed.SharesKeys(f.Objects()), f.Unknown && r.v.Stack != "":
		return plausible
	}
	return unlikely
}

// recordStep returns the step of a fault or an action. The page's tables have the responses to
// actions.
func (r *ranking) recordStep(f world.FaultRecord) reportStep {
	s := reportStep{
		timeRange:   intervalOf(f),
		node:        itemAt(f.Nodes, 0),
		nodes:       f.Nodes,
		regions:     f.Regions,
		impairments: f.Impairments,
		Kind:        stepAction,
		Label:       cmp.Or(f.Kind, f.Fault, f.StepName, stepEvent),
		Actor:       cmp.Or(r.d.stageOfStep(f.Step).Name, f.StepName),
		Text:        clip(f.Description),
	}
	if f.IsFault() {
		s.Kind = stepFault
		s.Code = clip(cmp.Or(f.Named, f.Fault, f.Kind))
	}
	if f.HasSource() || r.reveals(f) {
		s.Result = clip(f.Evidence)
	} else if f.Unknown {
		s.Result = "unknown outcome"
	}
	return s
}

// requestCauses returns the requests outside the counterexample that may matter: those that have
// survived shrinking and, if the violation cites none, those on its keys.
func (r *ranking) requestCauses() (all []cause) {
	citesRequests := slices.ContainsFunc(r.steps, func(s reportStep) bool { return s.Kind == stepRequest })
	if citesRequests && !r.d.isShrunk() {
		return nil
	}
	isInert := r.d.inertRequests()
	for _, request := range r.d.Requests {
		during := timeRange{from: request.Sent, to: request.Returned}
		isListed := func(s reportStep) bool { return s.client == request.Client && s.from == request.Sent }
		mayBeFailure := !citesRequests && request.Returned >= r.end
		changesNothing := request.Final || isInert(request)
		if request.Sent > r.end || (changesNothing && !mayBeFailure) || slices.ContainsFunc(r.steps, isListed) ||
			len(r.d.attemptsOf(request.Client, during)) > 0 {
			continue
		}
		c := cause{reportStep: r.requestStep(request), family: stepRequest}
		if !citesRequests && r.focus.Failed.SharesKeys(world.Objects{Keys: request.Keys}) {
			c.rating = possible * r.rateTime(during)
		}
		all = append(all, c)
	}
	if r.d.isShrunk() {
		r.creditSurvivors(all)
	}
	return all
}

// inertRequests returns a function that reports whether the history shows that a request has
// changed nothing, because all its operations were reads, were rejected, or did not swap.
func (d *Data) inertRequests() func(Request) bool {
	type invocation struct {
		client string
		at     world.Time
	}
	mayWrite := map[invocation]bool{}
	for _, o := range d.ops() {
		id := invocation{client: o.ClientName(), at: o.Invoke}
		mayWrite[id] = mayWrite[id] || (!isRead(&o) && o.Outcome != checker.Failed && !o.Refused())
	}
	return func(r Request) bool {
		writes, isKnown := mayWrite[invocation{client: r.Client, at: r.Sent}]
		return isKnown && !writes
	}
}
