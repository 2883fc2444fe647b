package health

import (
	"cmp"
	"time"

	"ordeal/checker"
	"ordeal/world"
)

const (
	// backoffMax bounds the time that a node gets to notice the end of a cut or a pause. It is
	// Linux's longest interval between two retransmissions of TCP.
	backoffMax = 2 * time.Minute
	// pendingDelays is the number of its longest delays that a node gets to catch up after a
	// slowdown.
	pendingDelays = 2
	// minorFactor multiplies Tolerance.Negligible to give the longest delay, and the longest
	// interruption, that is minor.
	minorFactor = 16
	// minorLossMax is the highest percentage of lost messages that is minor.
	minorLossMax = 5
)

// UnnamedReason is the Effect.Reason of a fault of an unknown family.
const UnnamedReason = "fault"

// Effect is an impairment, or an Excuse, with the time that a system gets to recover from it.
//
// An effect is minor if it is too small or too short to stop a system. Wherever a major effect would be
// an excuse, a minor one only makes time count toward a limit more slowly; see Period.Pace.
type Effect struct {
	world.Impairment
	// Reason names the effect as an excuse.
	Reason string
	// It holds during [from, to), and the recovery lasts until recovered. The last two are
	// checker.Never while it is active.
	from, to, recovered world.Time
	// isInjected is set unless the effect is an Excuse.
	isInjected bool
	// healed is to, unless the system has replaced a node that stays impaired. It is then that
	// time.
	healed  world.Time
	isMinor bool
	// pace is the rate, between 0 and 1, at which time counts during a minor effect.
	pace float64
}

// newEffect returns the effect of an impairment of a fault.
func newEffect(f *world.FaultRecord, i world.Impairment, groups []Group, t Tolerance) *Effect {
	if i.Mild && i.ToS > f.HealS { // such as the offset that the jump of a clock leaves behind
		i.ToS, i.Lasting = max(i.FromS, f.HealS), false
	}
	e := &Effect{Impairment: i, Reason: cmp.Or(f.Kind, UnnamedReason), from: i.From(), to: i.To(), isInjected: true}
	e.recovered = e.to.Add(t.Recovery(i))
	if i.Lasting || (f.Active && i.ToS >= f.HealS) {
		e.to, e.recovered = checker.Never, checker.Never
	}
	e.healed = e.to
	if i.Lasting && i.Node != 0 && len(groups) > 0 {
		e.healed = max(f.To(), votesUntil(groups, i.Node))
	}

	switch {
	case t.isSmall(i):
		e.isMinor, e.pace = true, 1
		if i.Delay() > t.Negligible {
			e.pace = float64(t.Negligible) / float64(i.Delay())
		}
	case e.to != checker.Never && t.isBrief(i):
		e.isMinor = true
	}
	return e
}

// countsFor reports whether the effect is a disturbance for a grade.
func (e *Effect) countsFor(grade Grade) bool {
	switch {
	case e.Mild:
		return grade == Prompt || (grade == Injected && e.isInjected)
	case e.isMinor:
		return grade < Major
	case grade == Stops && e.isInjected:
		return e.isStop() || e.Kind == world.LinksCut || e.Kind == world.ClientImpaired
	}
	return true
}

// isStop reports whether the effect keeps its node from taking part in any quorum.
func (e *Effect) isStop() bool {
	return e.Kind == world.NodeDown || e.Kind == world.NodePaused || e.Kind == world.DataDamaged
}

// isStalledDisk reports whether the effect only keeps syncs from completing.
func (e *Effect) isStalledDisk() bool { return e.Kind == world.DiskImpaired && e.Halts }

// untilSettled returns the effect for the grade Prompt. It ends once its node has been replaced, and its
// recovery includes Tolerance.Settling. An impaired client may have slowed any request.
func (e Effect) untilSettled(t Tolerance) *Effect {
	if e.Kind == world.ClientImpaired {
		e.Kind, e.Node = world.NodeDisturbed, 0
	}
	if e.healed < e.to {
		e.to = max(e.from, e.healed)
		e.recovered = e.to
	}
	if e.recovered != checker.Never {
		e.recovered = e.recovered.Add(t.Settling)
	}
	return &e
}

// isSmall reports whether an impairment leaves requests enough time, however long it lasts.
func (t Tolerance) isSmall(i world.Impairment) bool {
	return i.Bounded && i.LossPercent <= minorLossMax && i.Delay() <= minorFactor*t.Negligible
}

// isBrief reports whether an impairment has only interrupted messages, syncs or a process, and for
// much less than any timeout.
func (t Tolerance) isBrief(i world.Impairment) bool {
	interrupts := i.Halts || i.Kind == world.NodePaused || i.Kind == world.LinksCut || i.Kind == world.LinksDegraded
	return interrupts && i.To().Sub(i.From())+i.Delay() <= minorFactor*t.Negligible
}

// Recovery returns the time after the end of an impairment for which its node still counts as disturbed.
func (t Tolerance) Recovery(i world.Impairment) time.Duration {
	// With exponential backoff, in TCP or above it, a retry can follow as late as the fault has
	// lasted.
	backoff := min(i.To().Sub(i.From()), backoffMax)
	restart := max(backoff, t.Restart)
	// If nothing was lost, only the delays that have begun remain.
	pending := pendingDelays * i.Delay()
	switch {
	case t.Retry > 0 && i.Kind == world.ClockChanged: // its Delay is the jump, for which nothing waits
		return t.Retry
	case t.Retry > 0:
		return max(t.Retry, t.Restart) + pending
	case i.Kind == world.NodeDown || i.Kind == world.DataDamaged:
		return restart
	case i.Kind == world.NodeDisturbed && i.Node == 0: // it may have stopped any node
		return restart
	case i.Kind == world.ClockChanged && i.Bounded:
		return min(pending, restart)
	case i.Kind == world.NodeSlowed, i.Kind == world.DiskImpaired && i.Bounded, t.isSmall(i):
		return pending
	}
	return backoff
}

// effectsOf returns the effects of a record.
func effectsOf(record *Record, t Tolerance) (effects []*Effect) {
	for index := range record.Faults {
		f := &record.Faults[index]
		for _, i := range f.Impairments {
			effects = append(effects, newEffect(f, i, record.Groups, t))
		}
	}
	for _, x := range record.Excuses {
		to := cmp.Or(x.To, checker.Never)
		effects = append(effects, &Effect{
			Impairment: world.Impairment{Kind: world.NodeDisturbed, Node: x.Node, Mild: x.Mild},
			Reason:     x.Reason,
			from:       x.From,
			to:         to,
			recovered:  to,
			healed:     to,
		})
	}
	return effects
}
