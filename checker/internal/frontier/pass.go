package frontier

import (
	"math"
	"slices"

	"ordeal/internal/heap"
)

const (
	// memoryMax limits the memory of a pass, in bytes.
	memoryMax = 256 << 20
	// configSize is the estimated size of a configuration in bytes, not counting its counters of
	// unknown operations, or its state if that is a string.
	configSize = 256
	// backtrackDepth is the number of responses that a depth-first pass backtracks over before it
	// applies another operation of unknown outcome. If a hint selects those operations, the pass
	// backtracks over only one response.
	backtrackDepth = 16
	// stepCost is the cost of one step, in units of Limits.Work.
	stepCost = 5
	// stallShare makes a depth-first pass give up once it has spent Limits.Work/stallShare units
	// without linearizing another response.
	stallShare = 20
)

// point is a state of the model, with a bit for each open operation that has taken effect.
type point[S comparable] struct {
	state S
	// applied is a bit set, indexed by schedule.slots.
	applied [OverlapMax / 8]byte
}

func (p *point[S]) has(slot uint8) bool { return p.applied[slot/8]>>(slot%8)&1 != 0 }
func (p *point[S]) flip(slot uint8)     { p.applied[slot/8] ^= 1 << (slot % 8) }

// config is a linearization of a prefix of the responses.
type config[S comparable] struct {
	point[S]
	// used holds, for each class, the number of operations of unknown outcome that have taken
	// effect. Configurations share this slice, so it must be cloned before a change.
	used []int32
	// responses is the number of responses that have been linearized.
	responses int
	// cost counts the operations of unknown outcome that have taken effect.
	cost int
	// needsUnknownOp is set if the next operation to take effect must be one of unknown outcome.
	// That operation is already counted in cost.
	needsUnknownOp bool
}

// passState is the state of one pass.
type passState[S comparable] struct {
	Search[S]
	*schedule
	// depthFirst selects the order of the queue; see enqueue.
	depthFirst bool
	// queue yields the configuration with the lowest rank first. Ties go to the newest
	// configuration.
	queue heap.Heap[int, config[S]]
	// seen holds, for each response, the values of config.used with which each point was reached.
	seen []map[point[S]][][]int32
	// sizes holds the estimated bytes in each entry of seen.
	sizes []int
	// memoryBytes is the sum of the sizes of the entries that have not been freed.
	memoryBytes int
	// work is the work done so far, in units of Limits.Work.
	work int
	// reached is the largest number of responses that any configuration has linearized.
	reached int
}

// runPass visits configurations until one covers all responses, none is left, or a limit is
// reached. op is the first operation whose response it could not linearize.
func (s Search[S]) runPass(sched *schedule, limits Limits, depthFirst bool) (result Result, op int32) {
	open := sched.open
	if !depthFirst {
		s.Hint = nil
	}
	ps := passState[S]{
		Search:     s,
		schedule:   sched,
		depthFirst: depthFirst,
		seen:       make([]map[point[S]][][]int32, len(open)),
		sizes:      make([]int, len(open)),
	}

	ps.add(config[S]{point: point[S]{state: s.Start}, used: make([]int32, len(sched.unknown))})

	freed := 0      // the entries of seen below this index have been freed
	extendedAt := 0 // the progress at which workMax was last extended
	workMax := limits.Work
	for ps.reached < len(open) {
		if len(ps.queue) == 0 {
			return NotLinearizable, open[ps.reached][0]
		}
		c := ps.queue.Pop()
		if depthFirst && ps.reached > extendedAt {
			extendedAt = ps.reached
			workMax = min(limits.Work, ps.work+limits.Work/stallShare)
		}
		// A breadth-first pass never returns to an earlier response, so it frees those entries.
		for ; !depthFirst && freed < c.responses; freed++ {
			ps.seen[freed] = nil
			ps.memoryBytes -= ps.sizes[freed]
		}
		overBudget := ps.work > workMax || ps.memoryBytes > memoryMax
		tooWide := len(ps.seen[c.responses]) > limits.Width || len(open[c.responses]) > OverlapMax
		if overBudget || tooWide {
			return TooWide, open[ps.reached][0]
		}
		ps.extend(&c)
	}
	return Linearizable, 0
}

// step returns the configuration that results from applying op to c. ok is false if the model or
// the hint rejects op.
func (ps *passState[S]) step(c *config[S], op int32) (next config[S], ok bool) {
	next = config[S]{point: c.point, used: c.used, responses: c.responses, cost: c.cost}
	next.state, ok = ps.Step(c.state, op)
	return next, ok && (ps.Hint == nil || ps.Hint(c.state, op))
}

// applyUnknownOps adds each configuration that results from applying one more operation of unknown
// outcome to c.
func (ps *passState[S]) applyUnknownOps(c *config[S]) {
	ret := ps.Spans[ps.open[c.responses][0]].Ret
	for i, class := range ps.unknown {
		if n := int(c.used[i]); n < len(class) && ps.Spans[class[n]].Call <= ret {
			if next, ok := ps.step(c, class[n]); ok && next.state != c.state {
				next.used = slices.Clone(c.used)
				next.used[i]++
				ps.add(next)
			}
		}
	}
	for _, op := range ps.once {
		if next, ok := ps.step(c, op); ok && next.state != c.state && ps.Spans[op].Call <= ret {
			ps.add(next)
		}
	}
	ps.work += len(ps.unknown) + len(ps.once)
}

// extend adds each configuration that results from applying one more operation to c.
func (ps *passState[S]) extend(c *config[S]) {
	if c.needsUnknownOp {
		ps.applyUnknownOps(c)
		return
	}
	// Operations of unknown outcome are tried later and at a higher cost, since most responses can
	// be linearized without them.
	if len(ps.unknown)+len(ps.once) > 0 {
		ps.enqueue(config[S]{
			point:          c.point,
			used:           c.used,
			responses:      c.responses,
			cost:           c.cost + 1,
			needsUnknownOp: true,
		})
	}

	calls := ps.open[c.responses]
	for i, op := range slices.Backward(calls) { // the first to return is visited first
		if ps.Spans[op].Mode == Reader || c.has(ps.slots[op]) {
			continue
		}
		// Of the operations of one class, only the first that has not taken effect is tried.
		class := ps.Spans[op].Class
		precedes := func(b int32) bool { return ps.Spans[b].Class == class && !c.has(ps.slots[b]) }
		if class > 0 && slices.ContainsFunc(calls[:i], precedes) {
			continue
		}
		if next, ok := ps.step(c, op); ok {
			next.flip(ps.slots[op])
			ps.add(next)
		}
	}
}

// add advances c past every response that c already satisfies. It then enqueues c, unless an equal
// configuration was reached with a subset of the operations of unknown outcome.
func (ps *passState[S]) add(c config[S]) {
	ps.work += stepCost
	for ; c.responses < len(ps.open) && len(ps.open[c.responses]) <= OverlapMax; c.responses++ {
		for _, op := range ps.open[c.responses] {
			if ps.Spans[op].Mode == Reader && !c.has(ps.slots[op]) {
				if _, ok := ps.Step(c.state, op); ok {
					c.flip(ps.slots[op])
				}
			}
		}
		returning := ps.slots[ps.open[c.responses][0]]
		if !c.has(returning) {
			break
		}
		// The slot is cleared for the next operation that uses it.
		c.flip(returning)
	}

	ps.reached = max(ps.reached, c.responses)
	if c.responses == len(ps.open) {
		return
	}

	if ps.seen[c.responses] == nil {
		ps.seen[c.responses] = map[point[S]][][]int32{}
	}
	others := ps.seen[c.responses][c.point]
	ps.work += len(others)
	if slices.ContainsFunc(others, func(used []int32) bool { return isSubset(used, c.used) }) {
		return
	}

	const counterSize = 4 // the bytes of an entry in c.used
	text, _ := any(c.state).(string)
	size := configSize + len(text) + counterSize*len(c.used)
	ps.seen[c.responses][c.point] = append(others, c.used)
	ps.sizes[c.responses] += size
	ps.memoryBytes += size
	ps.enqueue(c)
}

// enqueue ranks c and adds it to the queue. A depth-first pass prefers the configuration that has
// linearized the most responses, with a penalty for operations of unknown outcome. A breadth-first
// pass takes the responses in order, and the cheapest configuration of each first.
func (ps *passState[S]) enqueue(c config[S]) {
	rank := backtrackDepth*c.cost - c.responses
	if !ps.depthFirst {
		rank = c.responses<<32 + c.cost
	} else if ps.Hint != nil {
		rank = c.cost - c.responses
	}
	// The work only grows, so its complement breaks ties in favor of the newest configuration.
	ps.work++
	ps.queue.Push(rank, math.MaxUint64-uint64(ps.work), c)
}

// isSubset reports whether a[i] <= b[i] for every i.
func isSubset(a, b []int32) bool {
	return slices.EqualFunc(a, b, func(x, y int32) bool { return x <= y })
}
