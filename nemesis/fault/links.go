package fault

import (
	"slices"
	"strconv"
	"strings"
	"time"

	"ordeal/nemesis/target"
	"ordeal/world"
)

// ForEachPair calls f for each pair of distinct nodes from first and second.
func ForEachPair(first, second []world.NodeID, f func(a, b world.NodeID)) {
	for _, a := range first {
		for _, b := range second {
			if a != b {
				f(a, b)
			}
		}
	}
}

// CutLinks cuts the links from first to second and, unless oneWay is set, the reverse links.
func (s *Scope) CutLinks(first, second []world.NodeID, oneWay bool) {
	ForEachPair(first, second, func(a, b world.NodeID) {
		s.CutLink(a, b)
		if !oneWay {
			s.CutLink(b, a)
		}
	})
}

// CutAll cuts the links between first and second in both directions.
func (s *Scope) CutAll(first, second []world.NodeID) { s.CutLinks(first, second, false) }

// CutLink drops the messages from one node to another.
func (s *Scope) CutLink(from, to world.NodeID) {
	links := s.Capability[target.Links]()
	done := s.meter(DroppedMessages, func() uint64 { return links.MessagesCut(from, to) })
	cut := func() error {
		links.Cut(from, to)
		return nil
	}
	_ = s.ShareSwitch(Subject{Kind: world.LinksCut, Node: from, Peer: to}, cut, func(isLast bool) Evidence {
		if isLast {
			links.Uncut(from, to)
		}
		done()
		return Evidence{}
	})
}

// UncutAll undoes the fault's cuts between first and second, in both directions.
func (s *Scope) UncutAll(first, second []world.NodeID) {
	joins := func(a, b world.NodeID) bool { return slices.Contains(first, a) && slices.Contains(second, b) }
	s.Undo(func(sub Subject) bool {
		return sub.Kind == world.LinksCut && (joins(sub.Node, sub.Peer) || joins(sub.Peer, sub.Node))
	})
}

// DelayLink sets the fault's delay of the link from one node to another. The longest delay of all faults
// applies.
func (s *Scope) DelayLink(from, to world.NodeID, late time.Duration) {
	links := s.Capability[target.Latencies]()
	set := func(all []time.Duration) error {
		links.Delay(from, to, slices.Max(append(all, 0)))
		return nil
	}
	done := s.meter(lateMessages, func() uint64 { return links.MessagesDelayed(from, to) })
	link := Subject{Kind: world.LinksDegraded, Node: from, Peer: to}
	_ = s.Share(link, late, set, done)
	s.recordSize(link, func(i *world.Impairment) { growDelay(i, late) })
}

// DegradeLinks degrades all links of some nodes. It replaces an earlier call for the same nodes, and the
// fault must not make one for others before RestoreLinks.
func (s *Scope) DegradeLinks(nodes []world.NodeID, f world.LinkFault) error {
	links := s.Capability[target.Links]()
	owner := s.linkOwner()
	restore := func(bool) Evidence {
		done := links.RestoreLinks(owner) // has no more effects after the first node
		return WithEffect("%d messages lost, %d duplicated, %d reordered, %d replayed, %d delayed",
			done.Lost, done.Duplicated, done.Reordered, done.Replayed, done.Delayed).OnlyIf(done != world.LinkEffects{})
	}
	for _, n := range nodes {
		all := Subject{Kind: world.LinksDegraded, Node: n, Aspect: owner}
		_ = s.ShareSwitch(all, NoChange, restore)
		s.recordSize(all, func(i *world.Impairment) {
			growDelay(i, f.Delay)
			i.LossPercent = max(i.LossPercent, f.Loss)
		})
		if err := links.DegradeLinks(owner, n, f); err != nil {
			return err
		}
	}
	return nil
}

// linkOwner returns the name under which the fault degrades links. It is the variant and the ID of the row.
func (s *Scope) linkOwner() string { return VariantOf(s.row.Fault) + " " + strconv.Itoa(s.row.id) }

// VariantOfOwner returns the variant of the fault that has passed an owner to [target.Links.DegradeLinks].
func VariantOfOwner(owner string) string {
	variant, _, _ := strings.Cut(owner, " ")
	return variant
}

// RestoreLinks undoes DegradeLinks, and returns its evidence.
func (s *Scope) RestoreLinks() Evidence {
	return s.Undo(func(sub Subject) bool { return sub.Aspect == s.linkOwner() })
}

// HoldMessages holds the selected messages until the hold is released or the fault ends.
func (s *Scope) HoldMessages(what target.MessageSelector) target.MessageHold {
	hold := s.Capability[target.Internals]().HoldMessages(what)
	end := s.ImpairNode(world.LinksDegraded, what.Store, heldPackets, func() uint64 {
		caught, _ := hold.Caught()
		hold.Release()
		return caught
	})
	return target.MessageHold{Caught: hold.Caught, Release: func() { end() }}
}
