package frontier

import (
	"math"
	"slices"

	"ordeal/world/heap"
)

const (
	// memoryMax limits the memory of a pass, in bytes. A configuration counts as configSize, plus
	// its counts of unknown operations, plus the length of its state if that is a string.
	memoryMax, configSize = 256 << 20, 256
	// backtrackDepth is the number of responses that a depth-first pass backtracks over before it uses
	// another unknown operation. If a hint selects those operations, the number is 1.
	backtrackDepth = 16
	// stepCost is the work of one step, in units of Limits.Work. A depth-first pass gives up when
	// it has spent 1/stallShare of that limit without linearizing another response.
	stepCost, stallShare = 5, 20
)

// point is a state of the model, with a bit for each open operation that has taken effect.
type point[S comparable] struct {
	state S
	acted [OverlapMax / 8]byte
}

func (p *point[S]) has(slot uint8) bool { return p.acted[slot/8]>>(slot%8)&1 != 0 }
func (p *point[S]) flip(slot uint8)     { p.acted[slot/8] ^= 1 << (slot % 8) }

// config is a linearization of a prefix of the responses.
type config[S comparable] struct {
	point[S]
	// used counts the unknown operations of each class that have taken effect, and cost is its sum.
	used     []int32
	at, cost int
	// guess reports that an unknown operation is to take effect next. It is included in cost.
	guess bool
}

// walk is the state of one pass.
type walk[S comparable] struct {
	Search[S]
	*schedule
	depthFirst bool
	// todo yields the configuration with the lowest rank first, and among those the newest.
	todo heap.Heap[int, config[S]]
	// seen holds, for each response, the values of config.used with which each point was reached.
	// sizes holds the bytes used for each response, and memoryBytes is their sum.
	seen                  []map[point[S]][][]int32
	sizes                 []int
	memory, work, reached int
}

// pass visits configurations until one covers all responses, none is left, or a limit is reached.
// op is the first operation whose response it could not linearize.
func (s Search[S]) pass(plan *schedule, limits Limits, depthFirst bool) (answer Result, op int32) {
	open := plan.open
	if !depthFirst {
		s.Hint = nil
	}
	w := walk[S]{Search: s, schedule: plan, depthFirst: depthFirst,
		seen: make([]map[point[S]][][]int32, len(open)), sizes: make([]int, len(open))}
	w.add(config[S]{point: point[S]{state: s.Start}, used: make([]int32, len(plan.unknown))})
	for freed, reached, workMax := 0, 0, limits.Work; w.reached < len(open); {
		if len(w.todo) == 0 {
			return NotLinearizable, open[w.reached][0]
		}
		c := w.todo.Pop()
		if depthFirst && w.reached > reached {
			reached, workMax = w.reached, min(limits.Work, w.work+limits.Work/stallShare)
		}
		for ; !depthFirst && freed < c.at; freed++ {
			w.seen[freed], w.memory = nil, w.memory-w.sizes[freed]
		}
		if w.work > workMax || len(w.seen[c.at]) > limits.Width || w.memory > memoryMax || len(open[c.at]) > OverlapMax {
			return TooWide, open[w.reached][0]
		}
		w.extend(&c)
	}
	return Linearizable, 0
}

// step returns c after op has taken effect, or false if op cannot or the hint rejects it.
func (w *walk[S]) step(c *config[S], op int32) (next config[S], ok bool) {
	next = config[S]{point: c.point, used: c.used, at: c.at, cost: c.cost}
	next.state, ok = w.Step(c.state, op)
	return next, ok && (w.Hint == nil || w.Hint(c.state, op))
}

// guess adds the configurations in which one more unknown operation has taken effect than in c.
func (w *walk[S]) guess(c *config[S]) {
	ret := w.Spans[w.open[c.at][0]].Ret
	for i, class := range w.unknown {
		if n := int(c.used[i]); n < len(class) && w.Spans[class[n]].Call <= ret {
			if next, ok := w.step(c, class[n]); ok && next.state != c.state {
				next.used = slices.Clone(c.used)
				next.used[i]++
				w.add(next)
			}
		}
	}
	for _, op := range w.once {
		if next, ok := w.step(c, op); ok && next.state != c.state && w.Spans[op].Call <= ret {
			w.add(next)
		}
	}
	w.work += len(w.unknown) + len(w.once)
}

// extend adds the configurations in which one more operation has taken effect than in c.
func (w *walk[S]) extend(c *config[S]) {
	if c.guess {
		w.guess(c)
		return
	}
	if len(w.unknown)+len(w.once) > 0 {
		w.enqueue(config[S]{point: c.point, used: c.used, at: c.at, cost: c.cost + 1, guess: true})
	}
	calls := w.open[c.at]
	for i, op := range slices.Backward(calls) { // the first to return is visited first
		class := w.Spans[op].Class
		precedes := func(b int32) bool { return w.Spans[b].Class == class && !c.has(w.slots[b]) }
		if w.Spans[op].Mode == Reader || c.has(w.slots[op]) || class > 0 && slices.ContainsFunc(calls[:i], precedes) {
			continue
		}
		if next, ok := w.step(c, op); ok {
			next.flip(w.slots[op])
			w.add(next)
		}
	}
}

// add advances c past the responses that it satisfies, and enqueues it unless it is dominated.
func (w *walk[S]) add(c config[S]) {
	for w.work += stepCost; c.at < len(w.open) && len(w.open[c.at]) <= OverlapMax; c.at++ {
		for _, op := range w.open[c.at] {
			if w.Spans[op].Mode == Reader && !c.has(w.slots[op]) {
				if _, ok := w.Step(c.state, op); ok {
					c.flip(w.slots[op])
				}
			}
		}
		returning := w.slots[w.open[c.at][0]]
		if !c.has(returning) {
			break
		}
		c.flip(returning)
	}
	if w.reached = max(w.reached, c.at); c.at == len(w.open) {
		return
	} else if w.seen[c.at] == nil {
		w.seen[c.at] = map[point[S]][][]int32{}
	}
	others := w.seen[c.at][c.point]
	if w.work += len(others); !slices.ContainsFunc(others, func(used []int32) bool { return subset(used, c.used) }) {
		text, _ := any(c.state).(string)
		size := configSize + len(text) + 4*len(c.used)
		w.seen[c.at][c.point], w.sizes[c.at], w.memory = append(others, c.used), w.sizes[c.at]+size, w.memory+size
		w.enqueue(c)
	}
}

func (w *walk[S]) enqueue(c config[S]) {
	rank := backtrackDepth*c.cost - c.at
	if !w.depthFirst {
		rank = c.at<<32 + c.cost
	} else if w.Hint != nil {
		rank = c.cost - c.at
	}
	w.work++
	w.todo.Push(rank, math.MaxUint64-uint64(w.work), c)
}

// subset reports whether no count of a exceeds that of b.
func subset(a, b []int32) bool {
	for i := range a {
		if a[i] > b[i] {
			return false
		}
	}
	return true
}
