package simulated

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"ordeal/internal/xslices"
	"ordeal/nemesis/target"
	"ordeal/simproc"
	"ordeal/world"
)

// holdRequest holds the arguments of doHold. doEndHold needs only the ID.
type holdRequest struct {
	// ID is not 0, and unique within the run.
	ID    uint64
	Nodes []world.NodeID
	Hold  target.GoroutineHold
	// Election is the system's election time.
	Election time.Duration
}

// holdNotice is the notification that a hold has caught a goroutine.
type holdNotice struct {
	ID   uint64
	Held target.HeldGoroutine
}

// HoldGoroutine requests a hold on one of the nodes. caught receives its goroutine, and end ends or
// cancels it.
func (s *Conn) HoldGoroutine(
	nodes []world.NodeID, hold target.GoroutineHold, election time.Duration,
) (caught <-chan target.HeldGoroutine, end func(), err error) {
	notices := make(chan target.HeldGoroutine, 1)
	s.mu.Lock()
	s.holds = append(s.holds, notices)
	id := uint64(len(s.holds))
	s.mu.Unlock()
	_, err = s.call(request{Do: doHold, Hold: &holdRequest{ID: id, Nodes: nodes, Hold: hold, Election: election}})
	end = func() {
		_, _ = s.call(request{Do: doEndHold, Hold: &holdRequest{ID: id}}) // cannot fail
	}
	return notices, end, err
}

// hold is a request that has not been ended.
type hold struct {
	holdRequest
	finder *placeFinder
	// heldOn is the node of the goroutine, or 0 until one is caught.
	heldOn world.NodeID
}

// watches reports whether the hold waits for a goroutine of a node.
func (h *hold) watches(node world.NodeID) bool {
	return h.heldOn == 0 && slices.Contains(h.Nodes, node)
}

// addHold performs doHold.
func (h *Host) addHold(r holdRequest) error {
	if len(h.holds) == simproc.HoldsMax {
		return fmt.Errorf("too many holds of goroutines (limit %d)", simproc.HoldsMax)
	}
	h.holds = append(h.holds, &hold{holdRequest: r, finder: newPlaceFinder(r.Hold, r.Election, h.packages)})
	h.updateWatches(r.Nodes)
	return nil
}

// endHold performs doEndHold.
func (h *Host) endHold(id uint64) {
	ended := xslices.Find(h.holds, func(other *hold) bool { return other.ID == id })
	h.holds = xslices.Without(h.holds, ended)
	switch {
	case ended == nil: // it has been ended before
	case ended.heldOn == 0:
		h.updateWatches(ended.Nodes)
	default:
		h.node(int(ended.heldOn)).EndHold(id)
	}
}

// updateWatches makes nodes report the visits that the waiting holds need.
func (h *Host) updateWatches(nodes []world.NodeID) {
	for _, node := range nodes {
		watch := simproc.Watch{IdleMin: rareIdleMin}
		for _, waiting := range h.holds {
			if !waiting.watches(node) {
				continue
			}
			watch.OnVisit = func(v simproc.Visit) simproc.Verdict { return h.onVisit(node, v) }
			if waiting.Hold.Code != target.RareCode {
				watch.IdleMin = 0
			}
		}
		h.node(int(node)).SetWatch(watch)
	}
}

// onVisit offers a visit to the waiting holds, oldest first.
func (h *Host) onVisit(node world.NodeID, reported simproc.Visit) (verdict simproc.Verdict) {
	isMethodValue := func(function string) bool { return strings.HasSuffix(function, "-fm") }
	if len(reported.Stack) > 1 { // the innermost wrapper may contain its inlined method
		reported.Stack = append(reported.Stack[:1], slices.DeleteFunc(reported.Stack[1:], isMethodValue)...)
	}
	if len(reported.Stack) == 0 {
		return verdict
	}
	v := visit{Visit: reported, node: node, uptime: reported.At - h.startedAt[int(node)]}
	for _, waiting := range h.holds {
		if !waiting.watches(node) {
			continue
		}
		isFound, again := waiting.finder.consider(v)
		if isFound {
			waiting.heldOn = node
			held := target.HeldGoroutine{Node: node, Place: waiting.finder.Place, Stack: v.Stack}
			h.send(response{Caught: &holdNotice{ID: waiting.ID, Held: held}})
			h.updateWatches(waiting.Nodes)
			return simproc.Verdict{Hold: waiting.ID}
		}
		verdict.Mute = cmp.Or(verdict.Mute, again)
	}
	return verdict
}
