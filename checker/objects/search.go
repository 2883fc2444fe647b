package objects

import (
	"cmp"
	"container/heap"
	"fmt"
	"slices"

	"ordeal/checker"
	"ordeal/checker/internal/frontier"
)

// This file has the search for a linearization. It is Lowe's just-in-time linearization, like
// package frontier, but it visits configurations in the order of a priority, and so can backtrack.
// These rules reduce the number of configurations without changing the result:
//   - A read takes effect as soon as it can.
//   - Of interchangeable operations, the one that returns first takes effect first. If their
//     outcomes are unknown, they are only counted.
//   - A configuration is dropped if an equal one has used a subset of its unknown operations.

const (
	// overlapMax is the number of operations with a response that can be open at the same time.
	overlapMax = 128
	// memoryMax limits the memory of a search, in bytes. A configuration counts as configSize, plus
	// its counts of unknown operations, plus the length of its state if that is a string.
	memoryMax, configSize = 256 << 20, 256
	// patience is the number of responses that a depth-first pass backtracks over before it uses
	// another unknown operation. If the model's hint selects those operations, the number is 1.
	patience = 16
	// stepCost is the work of one step, in units of frontier.Limits.Work. A depth-first pass gives up
	// when it has spent 1/stallShare of that limit without explaining another response.
	stepCost, stallShare = 5, 20
)

// call is an operation with a response.
type call struct {
	*checker.Op
	// class is the same for interchangeable operations. slot is the index in config.acted.
	class, slot int
	readOnly    bool
}

// point is a state of the model, with a bit for each open operation that has taken effect.
type point[S comparable] struct {
	state S
	acted [overlapMax / 8]byte
}

func (p *point[S]) has(c *call) bool { return p.acted[c.slot/8]>>(c.slot%8)&1 != 0 }
func (p *point[S]) flip(c *call)     { p.acted[c.slot/8] ^= 1 << (c.slot % 8) }

// config is a linearization of the first at responses.
type config[S comparable] struct {
	point[S]
	// used counts the unknown operations of each class that have taken effect, and cost is its sum.
	used     []int32
	at, cost int
	// guess reports that an unknown operation is to take effect next. It is included in cost.
	guess bool
	// The configuration with the lowest rank is visited first, and among those the newest.
	rank, serial int
}

// agenda is a heap of the configurations that are yet to be visited.
type agenda[S comparable] []*config[S]

func (a agenda[S]) Len() int      { return len(a) }
func (a agenda[S]) Swap(i, j int) { a[i], a[j] = a[j], a[i] }
func (a *agenda[S]) Push(c any)   { *a = append(*a, c.(*config[S])) }

func (a agenda[S]) Less(i, j int) bool {
	return a[i].rank < a[j].rank || a[i].rank == a[j].rank && a[i].serial > a[j].serial
}

func (a *agenda[S]) Pop() (c any) {
	c, *a = (*a)[len(*a)-1], (*a)[:len(*a)-1]
	return c
}

// search looks for a linearization of ops, which are sorted by invocation. If there is none, it
// reports the first response that no order explains.
//
// A depth-first pass comes first, because it finds one of very many linearizations quickly. If it
// does not decide, a breadth-first pass follows, which needs memory for only one response at a time.
func (m Model[S]) search(ops []*checker.Op, limits frontier.Limits) finding {
	open, unknown := m.schedule(ops)
	at, answer := m.pass(open, unknown, limits, true)
	if answer == frontier.TooWide || answer == frontier.Unexplained && m.promising != nil {
		at, answer = m.pass(open, unknown, limits, false)
	}
	if answer == frontier.Explained {
		return finding{}
	}
	o := open[at][0].Op
	if answer == frontier.TooWide {
		return finding{Wide: true, Doubt: fmt.Sprintf("too many ways to order operations that overlap, or are of unknown "+
			"outcome, at %s; want fewer clients for each object, or a shorter history", checker.Clock(o.Return))}
	}
	called := slices.DeleteFunc(slices.Clone(ops), func(b *checker.Op) bool { return b.Invoke > o.Return })
	return finding{Ops: called, Wrong: o,
		Message: fmt.Sprintf("%s: no order of the %d operations up to then explains that", told(o), len(called))}
}

// schedule returns, for each response, the open calls sorted by return, so that the first is the
// one that returns. The list ends early at a response with more than overlapMax open calls. unknown
// has the operations without a response, by class and sorted by invocation.
func (m Model[S]) schedule(ops []*checker.Op) (open [][]*call, unknown [][]*checker.Op) {
	var now []*call
	var busy [overlapMax + 1]bool
	classes, groups := map[string]int{}, map[int]int{}
	for _, last := range completed(ops) {
		for ; len(ops) > 0 && ops[0].Invoke <= last.Return; ops = ops[1:] {
			o := ops[0]
			c := &call{o, -len(ops), slices.Index(busy[:], false), o.Kind == checker.Get && (m.learns == nil || !m.learns(o))}
			if m.anonymous && !c.readOnly {
				signature := fmt.Sprintf("%q %q %q %t %q", o.Kind, o.Value, o.Read, o.Found, o.Pairs)
				c.class = cmp.Or(classes[signature], c.class)
				classes[signature] = c.class
			}
			if o.Outcome != checker.Ok {
				if groups[c.class] == 0 {
					unknown, groups[c.class] = append(unknown, nil), len(unknown)+1
				}
				unknown[groups[c.class]-1] = append(unknown[groups[c.class]-1], o)
				continue
			}
			at, _ := slices.BinarySearchFunc(now, c, func(a, b *call) int { return cmp.Or(cmp.Compare(a.Return, b.Return), -1) })
			now, busy[c.slot] = slices.Concat(now[:at], []*call{c}, now[at:]), true
			if len(now) > overlapMax {
				return append(open, now), unknown
			}
		}
		open, now, busy[now[0].slot] = append(open, now), now[1:], false
	}
	return open, unknown
}

// walk is the state of one pass.
type walk[S comparable] struct {
	Model[S]
	open       [][]*call
	unknown    [][]*checker.Op
	depthFirst bool
	todo       agenda[S]
	// seen has, for each response, the values of config.used with which each point was reached.
	// sizes has the bytes for each response, and memory is their sum.
	seen                  []map[point[S]][][]int32
	sizes                 []int
	memory, work, reached int
}

// pass visits configurations until one explains all responses, none is left, or a limit is reached.
// It returns the greatest number of responses that it explained.
func (m Model[S]) pass(open [][]*call, unknown [][]*checker.Op, limits frontier.Limits, depthFirst bool) (int, frontier.Answer) {
	w := walk[S]{Model: m, open: open, unknown: unknown, depthFirst: depthFirst,
		seen: make([]map[point[S]][][]int32, len(open)), sizes: make([]int, len(open))}
	w.add(config[S]{point: point[S]{state: m.Start}, used: make([]int32, len(unknown))})
	for freed, reached, workMax := 0, 0, limits.Work; w.reached < len(open); {
		if len(w.todo) == 0 {
			return w.reached, frontier.Unexplained
		}
		c := heap.Pop(&w.todo).(*config[S])
		if depthFirst && w.reached > reached {
			reached, workMax = w.reached, min(limits.Work, w.work+limits.Work/stallShare)
		}
		for ; !depthFirst && freed < c.at; freed++ {
			w.seen[freed], w.memory = nil, w.memory-w.sizes[freed]
		}
		if w.work > workMax || len(w.seen[c.at]) > limits.Width || w.memory > memoryMax || len(open[c.at]) > overlapMax {
			return w.reached, frontier.TooWide
		}
		w.extend(c)
	}
	return w.reached, frontier.Explained
}

// extend adds the configurations in which one more operation has taken effect than in c.
func (w *walk[S]) extend(c *config[S]) {
	step := func(o *checker.Op) (next config[S], ok bool) {
		next = config[S]{point: c.point, used: c.used, at: c.at, cost: c.cost}
		next.state, ok = w.Step(c.state, o)
		return next, ok && (!w.depthFirst || w.promising == nil || w.promising(c.state, o))
	}
	calls := w.open[c.at]
	if c.guess {
		for i, class := range w.unknown {
			if n := int(c.used[i]); n < len(class) && class[n].Invoke <= calls[0].Return {
				if next, ok := step(class[n]); ok && next.state != c.state {
					next.used = slices.Clone(c.used)
					next.used[i]++
					w.add(next)
				}
			}
		}
		w.work += len(w.unknown)
		return
	}
	if len(w.unknown) > 0 {
		w.enqueue(config[S]{point: c.point, used: c.used, at: c.at, cost: c.cost + 1, guess: true})
	}
	for i, o := range slices.Backward(calls) { // the first to return is visited first
		if o.readOnly || c.has(o) || slices.ContainsFunc(calls[:i], func(b *call) bool { return b.class == o.class && !c.has(b) }) {
			continue
		}
		if next, ok := step(o.Op); ok {
			next.flip(o)
			w.add(next)
		}
	}
}

// add moves c past the responses that it explains, and enqueues it unless it is dominated.
func (w *walk[S]) add(c config[S]) {
	for w.work += stepCost; c.at < len(w.open) && len(w.open[c.at]) <= overlapMax; c.at++ {
		for _, o := range w.open[c.at] {
			if o.readOnly && !c.has(o) {
				if _, ok := w.Step(c.state, o.Op); ok {
					c.flip(o)
				}
			}
		}
		if !c.has(w.open[c.at][0]) {
			break
		}
		c.flip(w.open[c.at][0])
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
	switch {
	case !w.depthFirst:
		c.rank = c.at<<32 + c.cost
	case w.promising != nil:
		c.rank = c.cost - c.at
	default:
		c.rank = patience*c.cost - c.at
	}
	c.serial, w.work = w.work, w.work+1
	heap.Push(&w.todo, &c)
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
