package simulated

import (
	"math/rand/v2"
	"slices"
	"time"

	"ordeal/harness/runs"
	"ordeal/internal/xslices"
	"ordeal/simproc"
	"ordeal/world"
)

// stallMax bounds the random stalls of a node's goroutines. It outlasts a round trip, a sync and most tickers.
const stallMax = 256 * time.Millisecond

// nextPolicy returns the policy for the next process of a node. It does not depend on the restarts of other
// nodes, so that shrinking can remove those.
func (h *Host) nextPolicy(node int) simproc.Policy {
	if !h.cfg.Pauses {
		return simproc.Policy{}
	}
	h.starts[node]++
	policy := simproc.RandomPolicy(rand.New(rand.NewPCG(h.cfg.Seed, uint64(node)<<32|h.starts[node])), stallMax)
	// The preemptions of a server take time, so more of them would only make its start slow.
	policy.PreemptOdds = max(policy.PreemptOdds, simproc.LastingPreemptOdds)
	return policy
}

// addPause performs doAddPause.
func (h *Host) addPause(node int, p world.GoroutinePause) {
	h.chosenPauses[node] = append(h.chosenPauses[node], p)
	h.node(node).SetPauses(h.chosenPauses[node])
}

// removePause performs doRemovePause.
func (h *Host) removePause(node int, p world.GoroutinePause) {
	h.chosenPauses[node] = xslices.Without(h.chosenPauses[node], p)
	h.node(node).SetPauses(h.chosenPauses[node])
}

// nodeDelay is a delay on a node.
type nodeDelay struct {
	simproc.Delay
	node int
}

// noteDelay keeps a delay if the run is observed, and reports a chosen pause to the harness process.
func (h *Host) noteDelay(node int, d simproc.Delay) {
	if !d.Chosen {
		if h.cfg.ListNodeEvents {
			if len(h.delays) == runs.NodeEventsKeptMax {
				h.delays = slices.Delete(h.delays, 0, len(h.delays)/2)
			}
			h.delays = append(h.delays, nodeDelay{Delay: d, node: node})
		}
		return
	}
	stack := d.Stack()
	for _, p := range h.chosenPauses[node] {
		if p.Point == d.Point && p.Length == d.Length && p.Function == stack[0] &&
			(p.Caller == "" || slices.Contains(stack, p.Caller)) {
			h.send(response{Node: node, Paused: &p})
			return
		}
	}
}

// nodeEventsOf converts delays to events. origin is the start of the run's clock on that of the world.
//
// A helper that syncs a file or takes a lock serves many activities, so its name alone would not tell
// which of them was delayed. The caller of a site is therefore the function on the stack that has been
// seen least often, if that is rarer than the innermost one.
func nodeEventsOf(delays []nodeDelay, origin time.Duration) (events []runs.NodeEvent) {
	seen := map[string]int{}
	for _, d := range delays {
		for _, function := range xslices.SortedSet(d.Stack()) {
			seen[function]++
		}
	}
	for _, d := range delays {
		stack := d.Stack()
		if len(stack) == 0 {
			continue
		}
		site := world.Site{Function: stack[0]}
		if rarest := slices.MinFunc(stack, func(a, b string) int { return seen[a] - seen[b] }); rarest != stack[0] {
			site.Caller = rarest
		}
		events = append(events, runs.NodeEvent{
			At:     world.Time(d.At - origin),
			Node:   world.NodeID(d.node),
			Site:   site,
			Point:  d.Point,
			Length: d.Length,
		})
	}
	return events
}
