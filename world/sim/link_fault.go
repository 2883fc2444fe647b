package sim

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"ordeal/internal/xrand"
	"ordeal/world"
)

// linkFault is a fault on all links from and to one node, with its effects so far.
type linkFault struct {
	world.LinkFault
	node *node
	// owner is the name given to DegradeLinks.
	owner string
	// rng draws the fault's effects. All faults of one node share it.
	rng *rand.Rand
	// effects includes those of the earlier faults that this one has replaced.
	effects world.LinkEffects
}

// DegradeLinks injects a fault into the links of a node, in addition to Config.Net. The fault
// replaces an earlier one of the same owner on that node. Several faults of a link combine as in
// [world.LinkFault.With]. Replay needs Config.KindOf.
func (w *World) DegradeLinks(owner string, id world.NodeID, f world.LinkFault) error {
	w.mustNotStep("DegradeLinks")
	if max(f.Loss, f.Duplicate, f.Reorder, f.Replay) > 100 || f.Delay < 0 {
		return fmt.Errorf("degrade links of node %d: invalid fault %+v", id, f)
	}
	n := w.node(id)
	earlier := w.endLinkFault(owner, n)
	if n.linkRand == nil {
		n.linkRand = w.newStream("weather", uint64(n.id)) // renaming a stream changes every run
	}
	fault := &linkFault{LinkFault: f, node: n, owner: owner, rng: n.linkRand, effects: earlier}
	w.linkFaults = append(w.linkFaults, fault)
	w.traceNet(n)
	return nil
}

// RestoreLinks ends all link faults of an owner and returns their effects.
func (w *World) RestoreLinks(owner string) (total world.LinkEffects) {
	w.mustNotStep("RestoreLinks")
	for _, f := range slices.Clone(w.linkFaults) {
		if f.owner == owner {
			effects := w.endLinkFault(owner, f.node)
			total.Add(effects)
		}
	}
	return total
}

// endLinkFault removes an owner's fault from a node, if there is one, and returns its effects.
func (w *World) endLinkFault(owner string, n *node) (effects world.LinkEffects) {
	owned := func(f *linkFault) bool { return f.node == n && f.owner == owner }
	if i := slices.IndexFunc(w.linkFaults, owned); i >= 0 {
		if w.linkFaults[i].isActive() {
			w.traceNet(n)
		}
		effects = w.linkFaults[i].effects
		w.linkFaults = slices.Delete(w.linkFaults, i, i+1)
	}
	return effects
}

// degradation holds, for each effect on a link, the fault that applies and counts it.
type degradation struct{ loss, duplicate, reorder, replay, delay *linkFault }

// degradationOf returns the strongest faults of a link, and reports whether it has any. Among equals,
// it prefers that of the sender, and then the newest.
func (w *World) degradationOf(from, to *node) (d degradation, ok bool) {
	for _, n := range []*node{from, to} {
		for _, f := range slices.Backward(w.linkFaults) {
			if f.node != n || !f.isActive() {
				continue
			}
			if !ok || f.Loss > d.loss.Loss {
				d.loss = f
			}
			if !ok || f.Duplicate > d.duplicate.Duplicate {
				d.duplicate = f
			}
			if !ok || f.Reorder > d.reorder.Reorder {
				d.reorder = f
			}
			if !ok || f.Replay > d.replay.Replay {
				d.replay = f
			}
			if !ok || f.Delay > d.delay.Delay {
				d.delay = f
			}
			ok = true
		}
	}
	return d, ok
}

// traceNet records that the faults on the links of a node have changed.
func (w *World) traceNet(n *node) { w.tracer.add(TraceEvent{Time: w.now, Kind: KindNet, Node: n.id}) }

// isActive reports whether f affects any message.
func (f *linkFault) isActive() bool { return !f.node.isRemoved() && f.LinkFault != world.LinkFault{} }

// sampleAndCount returns true in the given percentage of calls, and counts those calls.
func (f *linkFault) sampleAndCount(percent uint64, count *uint64) bool {
	if !withProbability(f.rng, percentToFraction(percent)) {
		return false
	}
	*count++
	return true
}

// sampleDelay samples the additional latency of one message.
func (f *linkFault) sampleDelay() time.Duration {
	if f.Delay == 0 {
		return 0
	}
	f.effects.Delayed++
	return xrand.Between(f.rng, 0, f.Delay)
}

// pickReplay picks an earlier message of the link to deliver again with ev, or returns nil.
func (f *linkFault) pickReplay(l *link, ev *event) *event {
	if ev.kind != KindMessage || !withProbability(f.rng, percentToFraction(f.Replay)) {
		return nil
	}
	old := l.replays.pick(f.rng)
	if old != nil {
		f.effects.Replayed++
	}
	return old
}

// percentToFraction converts a percentage to a fraction.
func percentToFraction(percent uint64) float64 { return float64(percent) / 100 }

// SetLinkDelay adds a constant time to the latency from one node to another, so that the messages keep
// their order. It replaces an earlier delay of that link. Messages in flight still arrive late, and so
// do the ones that must not overtake them.
func (w *World) SetLinkDelay(from, to world.NodeID, delay time.Duration) {
	w.mustNotStep("SetLinkDelay")
	w.link(w.node(from), w.node(to)).delay = delay
	w.traceNet(w.node(to))
}

// IsSlowed reports whether a node has a delayed link, a cost for its work, or a hold of its tasks.
func (w *World) IsSlowed(id world.NodeID) bool {
	n := w.node(id)
	isDelayed := func(l *link) bool { return l != nil && l.delay > 0 }
	return n.processor.cost > 0 || n.tasks.holds > 0 || slices.ContainsFunc(n.links, isDelayed)
}

// MessagesDelayed returns the number of messages that SetLinkDelay has delayed on a link so far.
func (w *World) MessagesDelayed(from, to world.NodeID) uint64 {
	return w.link(w.node(from), w.node(to)).messagesDelayed
}

// LinkFault returns the combination of a node's faults of DegradeLinks.
func (w *World) LinkFault(id world.NodeID) (all world.LinkFault) {
	for _, f := range w.linkFaults {
		if f.node.id == id {
			all = all.With(f.LinkFault)
		}
	}
	return all
}
