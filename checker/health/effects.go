package availability

import (
	"cmp"
	"slices"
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
	// negligibleDivisor divides the limit to give the default of Promise.Negligible.
	negligibleDivisor = 1000
	// minorFactor multiplies Promise.Negligible to give the longest delay, and the longest
	// interruption, that is minor.
	minorFactor = 16
	// minorLossMax is the highest percentage of lost messages that is minor.
	minorLossMax = 5
)

// unnamedReason is the reason of an excuse by a fault of an unknown family.
const unnamedReason = "fault"

// effect is an impairment, or an Excuse, with the time that a system gets to recover from it.
type effect struct {
	world.Impairment
	// reason names the effect as an excuse.
	reason string
	// It holds during [from, to), and its aftermath lasts until recovered. The last two are
	// checker.Never while it is active.
	from, to, recovered world.Time
	// isInjected is set unless the effect is an Excuse.
	isInjected bool
	// healed is to, unless the system has replaced a node that stays impaired. It is then that
	// time.
	healed world.Time
	// isMinor is set if the effect is too small or too short to stop a system. Wherever a major
	// effect would be an excuse, a minor one only makes time count toward the limit at the rate
	// pace, which is between 0 and 1.
	isMinor bool
	pace    float64
}

// newEffect returns the effect of an impairment of a fault.
func newEffect(f world.FaultRecord, i world.Impairment, groups []Group, promise Promise) *effect {
	e := &effect{Impairment: i, reason: cmp.Or(f.Kind, unnamedReason), from: i.From(), to: i.To(), isInjected: true}
	e.recovered = e.to.Add(aftermath(i, promise))
	if i.Lasting || (f.Active && i.ToS >= f.HealS) {
		e.to, e.recovered = checker.Never, checker.Never
	}
	e.healed = e.to
	if i.Lasting && i.Node != 0 && len(groups) > 0 {
		e.healed = max(f.To(), votesUntil(groups, i.Node))
	}

	switch negligible := promise.negligible(); {
	case isSmall(i, promise):
		e.isMinor, e.pace = true, 1
		if i.Delay() > negligible {
			e.pace = float64(negligible) / float64(i.Delay())
		}
	case e.to != checker.Never && isBrief(i, promise):
		e.isMinor = true
	}
	return e
}

// stopsOrSeparates reports whether the effect takes a node out of a quorum, or a client away from
// it. An Excuse counts as such an effect.
func (e *effect) stopsOrSeparates() bool {
	kinds := []world.ImpairmentKind{
		world.NodeDown, world.NodePaused, world.DataDamaged, world.LinksCut, world.ClientImpaired,
	}
	return !e.isInjected || (!e.isMinor && slices.Contains(kinds, e.Kind))
}

// negligible returns Negligible or its default.
func (p Promise) negligible() time.Duration { return cmp.Or(p.Negligible, p.Limit/negligibleDivisor) }

// isSmall reports whether an impairment leaves requests enough time, however long it lasts.
func isSmall(i world.Impairment, promise Promise) bool {
	return i.Bounded && i.LossPercent <= minorLossMax && i.Delay() <= minorFactor*promise.negligible()
}

// isBrief reports whether an impairment has only interrupted messages, syncs or a process, and for
// much less than any timeout.
func isBrief(i world.Impairment, promise Promise) bool {
	interrupts := i.Halts || i.Kind == world.NodePaused || i.Kind == world.LinksCut || i.Kind == world.LinksDegraded
	return interrupts && i.To().Sub(i.From())+i.Delay() <= minorFactor*promise.negligible()
}

// aftermath returns the time after an impairment until the limit begins.
func aftermath(i world.Impairment, promise Promise) time.Duration {
	// With exponential backoff, in TCP or above it, a retry can follow as late as the fault has
	// lasted.
	backoff := min(i.To().Sub(i.From()), backoffMax)
	restart := max(backoff, promise.Recovery-promise.Limit)
	// If nothing was lost, only the delays that have begun remain.
	pending := pendingDelays * i.Delay()
	switch {
	case i.Kind == world.NodeDown || i.Kind == world.DataDamaged:
		return restart
	case i.Kind == world.NodeDisturbed && i.Node == 0: // it may have stopped any node
		return restart
	case i.Kind == world.ClockChanged && i.Bounded:
		return min(pending, restart)
	case i.Kind == world.NodeSlowed, i.Kind == world.DiskImpaired && i.Bounded, isSmall(i, promise):
		return pending
	}
	return backoff
}

// votesUntil returns the time from which a node is in none of the groups, or checker.Never.
func votesUntil(groups []Group, n world.NodeID) (until world.Time) {
	for _, g := range groups {
		if slices.Contains(g.Voters, n) {
			until = max(until, cmp.Or(g.To, checker.Never))
		}
	}
	return until
}

// effectsOf returns the effects of a record.
func effectsOf(record *Record, promise Promise) (effects []*effect) {
	for _, f := range record.Faults {
		for _, i := range f.Impairments {
			if !i.Mild {
				effects = append(effects, newEffect(f, i, record.Groups, promise))
			}
		}
	}
	for _, x := range record.Excuses {
		to := cmp.Or(x.To, checker.Never)
		disturbance := world.Impairment{Kind: world.NodeDisturbed, Node: x.Node}
		effects = append(effects, &effect{
			Impairment: disturbance,
			reason:     x.Reason,
			from:       x.From,
			to:         to,
			recovered:  to,
		})
	}
	return effects
}
