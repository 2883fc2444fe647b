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

// A run has hundreds of faults, changes, actions and requests. One of them becomes a step only for a
// recorded reason, which the step states: it has touched the path of the counterexample (path.go), or
// shrinking could not remove it.

const (
	// causesMax bounds the causes, apart from those that shrinking has proved necessary.
	causesMax = 6
	// familyMax bounds those of one family, so that a series of transfers cannot displace a crash.
	familyMax = 2
	// causesMin is the number of causes up to which indirect and earlier ones are added.
	causesMin = 3
	// sameInstant is the precision with which the seconds of a record match a time.
	sameInstant = time.Microsecond
	// neededReason is the reason of a step without which the run has not failed.
	neededReason = "needed: shrinking could not remove it"
)

// cause is something that has preceded the violation.
type cause struct {
	reportStep
	contact
	// family groups the causes that resemble each other.
	family string
	// position is its index among all causes.
	position int
}

// Ranks of causes, in the order in which they are chosen.
const (
	rankPrecursor = iota
	rankNeeded
	rankDirect
	// The remaining ones only fill the list up to causesMin.
	rankIndirect
	rankEarlier
	rankAside
)

// rank returns one of the ranks.
func (c cause) rank() int {
	switch {
	case c.precursor != "":
		return rankPrecursor
	case c.isNeeded:
		return rankNeeded
	case c.isDirect && !c.isEarlier:
		return rankDirect
	case c.Kind == stepAction && !c.isDirect:
		return rankAside
	case c.isEarlier:
		return rankEarlier
	}
	return rankIndirect
}

// chooseCauses returns the steps of at most limit causes, in the order of the argument. Within a rank, it prefers the latest.
func chooseCauses(all []cause, limit int) (steps []reportStep) {
	for i := range all {
		all[i].position = i
	}
	slices.SortFunc(all, func(a, b cause) int {
		return cmp.Or(a.rank()-b.rank(), cmp.Compare(b.from, a.from), b.position-a.position)
	})
	var chosen []cause
	choose := func(rankMax, perFamily, total int) {
		for _, c := range all {
			isSame := func(o cause) bool { return o.Code == c.Code && o.Text == c.Text && (!c.isNeeded || o.from == c.from) }
			siblings := xslices.Count(chosen, func(o cause) bool { return o.family == c.family })
			isOver := siblings >= perFamily || len(chosen) >= total
			if len(chosen) < limit && c.rank() <= rankMax && (c.isNeeded || !isOver) && !slices.ContainsFunc(chosen, isSame) {
				chosen = append(chosen, c)
			}
		}
	}
	choose(rankDirect, 1, causesMax)
	choose(rankDirect, familyMax, causesMax)
	choose(rankAside, familyMax, causesMin)
	// The effects of a fault are later than the fault itself, but must not displace it.
	isFault := func(c cause) bool { return c.Kind == stepFault }
	if i := slices.IndexFunc(all, isFault); i >= 0 && len(chosen) < limit && !slices.ContainsFunc(chosen, isFault) {
		chosen = append(chosen, all[i])
	}
	slices.SortFunc(chosen, func(a, b cause) int { return a.position - b.position })
	for _, c := range chosen {
		c.Reason, c.isPrecursor = c.reason, c.precursor != ""
		if c.isNeeded {
			c.Reason = neededReason
		}
		steps = append(steps, c.reportStep)
	}
	return steps
}

// causes returns everything that has a reason to be a step.
func (p *failurePath) causes() []cause {
	changes := p.changeCauses()
	records := slices.DeleteFunc(p.recordCauses(), func(c cause) bool { return creditChange(changes, c) })
	all := slices.Concat(records, p.operatorCauses(), changes, p.requestCauses())
	// The damage that a check finds in a node may be old. A wrong response has a time that matters, but shrinking
	// has also left its few faults for a reason.
	mayBeOld := func(c cause) bool { return len(p.v.Ops) == 0 || (p.d.isShrunk() && c.Kind != stepChange) }
	return xslices.Filter(all, func(c cause) bool { return c.isNeeded || (c.reason != "" && (!c.isEarlier || mayBeOld(c))) })
}

// changeCauses returns the changes that began before the violation.
func (p *failurePath) changeCauses() (all []cause) {
	for _, change := range p.d.Changes {
		during := timeRange{from: knownTime(cmp.Or(change.Began, change.At)), to: knownTime(change.At)}
		if during.from > p.end {
			continue
		}
		all = append(all, cause{family: string(change.Kind), contact: p.contactOfChange(change, during), reportStep: reportStep{
			timeRange: during,
			node:      itemAt(change.Nodes, len(change.Nodes)-1),
			nodes:     change.Nodes,
			regions:   change.Objects().Regions,
			Kind:      stepChange,
			Label:     string(change.Kind),
			Text:      clip(change.Text),
		}})
	}
	return all
}

// operatorCauses returns PD's operators on the failed regions that had not finished by the
// violation. The changes show the others.
func (p *failurePath) operatorCauses() (all []cause) {
	for _, o := range p.d.Operators {
		during := timeRange{from: o.From, to: min(o.To, p.end)}
		hasFinished := o.Outcome == Finished && o.To < p.end
		if o.From > p.end || hasFinished || !p.focus.hasRegion(o.Region, during) {
			continue
		}
		c := cause{family: "operator", contact: p.contactOfAttempt(during), reportStep: reportStep{
			timeRange: during,
			regions:   []uint64{o.Region},
			Kind:      stepChange,
			Label:     o.Kind,
			Text:      clip(fmt.Sprintf("PD tries to change region %d: %s", o.Region, o.Steps)),
		}}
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
			changes[i].isNeeded = c.isNeeded || fault.isNeeded
			changes[i].addNote("requested by " + cmp.Or(fault.Actor, "the fault "+fault.Code))
			return true
		}
	}
	return false
}

// recordCauses returns the faults and actions that began before the violation.
func (p *failurePath) recordCauses() (all []cause) {
	injected := p.lastInjectedError()
	for i, f := range p.d.Faults {
		if p.d.isRemoved(i) || f.From() > p.end || p.isFailedCall(f) || (f.InjectedError && i != injected) {
			continue
		}
		c := cause{reportStep: p.recordStep(f), contact: p.contactOfRecord(f), family: cmp.Or(f.Kind, f.Fault, f.StepName)}
		if !f.IsFault() { // the actions of a step resemble each other only if they have the same targets
			c.family += fmt.Sprint(f.Nodes)
		}
		if i == injected { // a node may mishandle an error long before that shows
			c.contact = contact{isDirect: true, reason: "the last injected error"}
			c.family = c.reason
		}
		c.isNeeded = p.d.provesNeed(f)
		all = append(all, c)
	}
	return all
}

// provesNeed reports whether shrinking has tried to remove a record that it has kept. It cannot remove
// the events of nodes.
func (d *Data) provesNeed(f world.FaultRecord) bool {
	if d.Shrinking == nil || d.Shrinking.TimedOut {
		return false
	}
	if !d.isShrunk() {
		return f.HasSource() && len(d.Shrinking.RemovedFaults) > 0
	}
	return f.HasSource() || (f.Step != 0 && !f.Inert())
}

// lastInjectedError returns the index in Data.Faults of the last error that was injected into the
// failed node before the violation, or else into any node, or -1.
func (p *failurePath) lastInjectedError() int {
	last := -1
	for i, f := range slices.Backward(p.d.Faults) {
		if !(f.InjectedError || p.failsDisk(f)) || f.From() > p.end {
			continue
		}
		if slices.Contains(f.Nodes, p.responder) || (p.responder == 0 && slices.ContainsFunc(f.Nodes, p.hasNode)) {
			return i
		}
		last = max(last, i)
	}
	return last
}

// failsDisk reports whether a fault has caused errors of a disk whose node the violation itself names.
func (p *failurePath) failsDisk(f world.FaultRecord) bool {
	return len(p.v.Ops) == 0 && f.TookEffect && slices.ContainsFunc(f.Impairments, func(i world.Impairment) bool {
		return i.Kind == world.DiskImpaired && !i.Bounded && !i.Halts && !i.LowSpace && p.hasNode(i.Node)
	})
}

// isFailedCall reports whether a record is that of the violation's call, which is a step already.
func (p *failurePath) isFailedCall(f world.FaultRecord) bool {
	return p.v.Call != nil && !f.HasSource() && f.From().Sub(p.v.Call.Sent).Abs() < sameInstant
}

// reveals reports whether a record is that of an action whose result has revealed the violation.
func (p *failurePath) reveals(f world.FaultRecord) bool {
	return !f.HasSource() && len(p.v.Ops) == 0 && p.v.Call == nil && f.To().Sub(p.end).Abs() < sameInstant
}

// recordStep returns the step of a fault or an action. A fault that has waited for its opportunity begins
// with its first impairment. The page's tables have the responses to most actions.
func (p *failurePath) recordStep(f world.FaultRecord) reportStep {
	s := reportStep{
		timeRange:   intervalOf(f),
		node:        itemAt(f.Nodes, 0),
		nodes:       f.Nodes,
		regions:     f.Regions,
		impairments: f.Impairments,
		Kind:        stepAction,
		Label:       cmp.Or(f.Kind, f.Fault, f.StepName, stepEvent),
		Actor:       cmp.Or(p.d.stageOfStep(f.Step).Name, f.StepName),
		Text:        clip(f.Description),
	}
	if starts := xslices.Map(f.Impairments, world.Impairment.From); len(starts) > 0 {
		s.from = min(max(s.from, slices.Min(starts)), s.to)
	}
	if f.IsFault() {
		s.Kind = stepFault
		s.Code = clip(cmp.Or(f.Named, f.Fault, f.Kind))
	}
	if f.HasSource() || p.reveals(f) || f.Inert() {
		s.Result = clip(f.Evidence)
	} else if f.Unknown {
		s.Result = "unknown outcome"
	}
	return s
}

// requestCauses returns the requests outside the counterexample that have hidden attempts, or have survived
// shrinking. If the violation cites no request, it adds those on its keys.
func (p *failurePath) requestCauses() []cause {
	citesRequests := slices.ContainsFunc(p.steps, func(s reportStep) bool { return s.Kind == stepRequest })
	areNeeded := p.d.isShrunk() && !p.d.Shrinking.TimedOut
	isInert := p.d.inertRequests()
	var all, onOtherKeys []cause
	for _, request := range p.d.Requests {
		during := timeRange{from: request.Sent, to: request.Returned}
		isListed := func(s reportStep) bool { // an operation may begin a little after its request
			return s.client == request.Client && (s.from == request.Sent || (request.Sent < s.from && s.from < request.Returned))
		}
		if request.Sent > p.end || request.Involved || slices.ContainsFunc(p.steps, isListed) {
			continue
		}
		hasHidden := slices.ContainsFunc(p.d.attemptsOf(request.Client, during), Attempt.IsHidden)
		isIdle := (request.Final || isInert(request)) && (citesRequests || request.Returned < p.end)
		if !hasHidden && (isIdle || (citesRequests && !areNeeded)) {
			continue
		}
		c := cause{reportStep: p.requestStep(request), family: stepRequest}
		c.isNeeded = areNeeded && !request.Final
		switch {
		case hasHidden:
			p.addAttempts(&c.reportStep)
			c.contact = contact{isDirect: true, reason: "a node acted on it without acknowledging it"}
		case p.focus.Failed.SharesKeys(world.Objects{Keys: request.Keys}):
			c.contact = contact{isDirect: true, isEarlier: !p.isTimely(during), reason: "used the failed key"}
		default:
			onOtherKeys = append(onOtherKeys, c)
			continue
		}
		all = append(all, c)
	}
	if len(onOtherKeys) > familyMax { // so many only supply load
		return all
	}
	return append(all, onOtherKeys...)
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
