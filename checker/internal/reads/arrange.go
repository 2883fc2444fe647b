package reads

import (
	"cmp"
	"maps"
	"slices"

	"ordeal/checker/internal/register"
	"ordeal/internal/heap"
	"ordeal/world"
)

// arrangement is the order of writes implied by the reads-from relation. A block consists of a
// write that depends on no known value, the swap of its value, the swap of the next value, and so
// on, together with the linearizable reads of these values. A block is contiguous in the order, and
// is identified by its first write.
type arrangement struct {
	// parent is a union-find forest that groups steps into blocks by their writers.
	parent []int32
	// applied marks the steps that take part in the order: the steps that certainly took effect
	// and, transitively, the writes that those steps observed.
	applied []bool
	// next holds, for each write, the swap that replaced its value, or none.
	next []int32
	// head holds the block of each write that took effect, and none for other steps.
	head []int32
	// depth holds the position of each write in its block.
	depth []int32
	// seen holds, for each write, the earliest return time among the write and the weak reads of
	// its value.
	seen []world.Time
	// called holds, for each write, the latest call time among the write and the linearizable reads
	// of its value.
	called []world.Time
	// first holds, for each block, the latest time at which its first step can have taken effect.
	first []world.Time
	// last holds, for each block, the earliest time at which its last step can have taken effect.
	last []world.Time
	// order is the order of the blocks that sort has found.
	order []int32
	// edges holds the constraints that the clients' sessions impose.
	edges []edge
}

// edge requires one block to precede another.
type edge struct {
	from int32
	to   int32
}

// arrange searches for an order of the blocks. If there is none, it returns a set of guesses that
// includes all guesses that caused the conflict.
func (s *search) arrange() (culprits guesses, ok bool) {
	s.groupBlocks()
	for _, stage := range []func() (bad int32){s.linkSwaps, s.computeBounds, s.addSessionEdges} {
		if bad := stage(); bad != none {
			return s.guessesInBlock(s.root(bad)), false
		}
	}
	if cycle := s.sort(); cycle != nil {
		culprits = guesses{}
		for _, b := range cycle {
			maps.Copy(culprits, s.guessesInBlock(s.root(b)))
		}
		return culprits, false
	}
	return nil, true
}

// groupBlocks determines which steps took effect, and groups them into blocks.
func (s *search) groupBlocks() {
	n := len(s.steps)
	s.parent = make([]int32, n)
	s.applied = make([]bool, n)
	for i := range s.steps {
		s.parent[i] = int32(i)
		for r := int32(i); s.steps[i].Certain && r != none && !s.applied[r]; r = s.writerOf[r] {
			s.applied[r] = true
		}
	}
	for i := range s.steps {
		if w := s.writerOf[i]; w != none && s.applied[i] && !s.steps[i].WeakRead {
			root := s.root(w)
			s.parent[s.root(int32(i))] = root
		}
	}
}

// root returns the representative of the block of step i, and halves the path to it.
func (s *search) root(i int32) int32 {
	for s.parent[i] != i {
		s.parent[i] = s.parent[s.parent[i]]
		i = s.parent[i]
	}
	return i
}

// guessesInBlock returns the guesses that involve a block.
func (s *search) guessesInBlock(root int32) guesses {
	culprits := guesses{}
	for i := range s.steps {
		if w := s.writerOf[i]; w != none && s.guessed[i] && s.applied[i] && s.root(w) == root {
			culprits[int32(i)] = true
		}
	}
	return culprits
}

// linkSwaps follows the swaps from the first write of each block. If a value was replaced twice or
// swaps form a cycle, it returns a step of that block; otherwise it returns none.
func (s *search) linkSwaps() (bad int32) {
	n := len(s.steps)
	s.next = slices.Repeat([]int32{none}, n)
	s.head = slices.Repeat([]int32{none}, n)
	s.depth = make([]int32, n)
	for i := range s.steps {
		w := s.writerOf[i]
		if w == none || !s.applied[i] || s.steps[i].Kind != register.Swap {
			continue
		}
		if s.next[w] != none {
			return w
		}
		s.next[w] = int32(i)
	}

	for i := range s.steps {
		if !s.applied[i] || !s.steps[i].isWrite() || s.writerOf[i] != none {
			continue
		}
		depth := int32(0)
		for w := int32(i); w != none; w = s.next[w] {
			s.head[w] = int32(i)
			s.depth[w] = depth
			depth++
		}
	}

	// A write that no walk has reached is part of a cycle of swaps.
	for i := range s.steps {
		if s.applied[i] && s.steps[i].isWrite() && s.head[i] == none {
			return int32(i)
		}
	}
	return none
}

// computeBounds computes the time bounds of the blocks. If the order within a block contradicts
// real time, it returns a write of that block; otherwise it returns none.
func (s *search) computeBounds() (bad int32) {
	n := len(s.steps)
	s.seen = make([]world.Time, n)
	s.called = make([]world.Time, n)
	s.first = make([]world.Time, n)
	s.last = make([]world.Time, n)

	// strict is the earliest return of the linearizable reads of each write.
	strict := make([]world.Time, n)
	for i := range s.steps {
		s.seen[i] = s.steps[i].Ret
		s.called[i] = s.steps[i].Call
		strict[i] = register.Never
	}

	for i := range s.steps {
		st := &s.steps[i]
		w := s.writerOf[i]
		switch {
		case w == none || !s.applied[i] || st.Kind == register.Swap:
		case st.WeakRead:
			s.seen[w] = min(s.seen[w], st.Ret)
		default:
			strict[w] = min(strict[w], st.Ret)
			s.called[w] = max(s.called[w], st.Call)
		}
	}

	for i := range s.steps {
		if s.head[i] != int32(i) {
			continue
		}
		s.first[i] = register.Never
		s.last[i] = beginning
		for w := int32(i); w != none; w = s.next[w] {
			earliest := max(s.last[i], s.steps[w].Call) // when w can take effect at the earliest
			if s.seen[w] < earliest || strict[w] < earliest {
				return w
			}
			s.first[i] = min(s.first[i], s.seen[w], strict[w])
			s.last[i] = max(s.last[i], s.called[w])
		}
	}
	return none
}

// addSessionEdges adds an edge for each pair of blocks that a client observed in succession. If a
// client observed the writes of one block out of order, it returns one of them; otherwise it
// returns none.
func (s *search) addSessionEdges() (bad int32) {
	s.edges = s.edges[:0]
	for _, session := range s.sessions {
		before := int32(none)
		for _, i := range session {
			w := i
			if s.steps[i].WeakRead {
				w = s.writerOf[i]
			}
			switch {
			case w == none:
				continue
			case before == none || before == w:
			case s.head[before] != s.head[w]:
				s.edges = append(s.edges, edge{from: s.head[before], to: s.head[w]})
			case s.depth[before] > s.depth[w]:
				return w
			}
			before = w
		}
	}
	return none
}

// sort orders the blocks topologically, or returns blocks that form a cycle. In addition to the
// explicit edges, block a must precede block b if s.first[a] < s.last[b]. To decide whether this
// rule allows a block to come next, it is therefore enough to examine the two remaining blocks with
// the smallest s.first.
func (s *search) sort() (cycle []int32) {
	var byFirst []int32
	for i := range s.steps {
		if s.head[i] == int32(i) {
			byFirst = append(byFirst, int32(i))
		}
	}

	slices.SortStableFunc(byFirst, func(a, b int32) int { return cmp.Compare(s.first[a], s.first[b]) })
	// waits counts the explicit predecessors of each block that have not been ordered yet.
	waits := make([]int32, len(s.steps))
	followers := map[int32][]int32{}
	for _, e := range s.edges {
		waits[e.to]++
		followers[e.from] = append(followers[e.from], e.to)
	}

	// ready holds the blocks that wait for no other block, keyed by their last invocation.
	var ready heap.Heap[world.Time, int32]
	for _, b := range byFirst {
		if waits[b] == 0 {
			ready = append(ready, heap.Item[world.Time, int32]{Key: s.last[b], Value: b})
		}
	}

	ready.Init()
	s.order = s.order[:0]
	done := make([]bool, len(s.steps))
	for left := byFirst; ; {
		for len(left) > 0 && done[left[0]] {
			left = left[1:]
		}
		for len(ready) > 0 && done[ready[0].Value] {
			ready.Pop()
		}
		if len(left) == 0 {
			return nil
		}
		// earliest and second are the remaining blocks with the smallest s.first.
		earliest := left[0]
		second := int32(none)
		if i := slices.IndexFunc(left[1:], func(b int32) bool { return !done[b] }); i >= 0 {
			second = left[1+i]
		}
		var b int32
		switch {
		case waits[earliest] == 0 && (second == none || s.last[earliest] <= s.first[second]):
			b = earliest
		case len(ready) > 0 && ready[0].Value != earliest && ready[0].Key <= s.first[earliest]:
			b = ready[0].Value
		default:
			return s.findCycle(earliest, second, done)
		}
		done[b] = true
		s.order = append(s.order, b)
		for _, f := range followers[b] {
			waits[f]--
			if waits[f] == 0 {
				ready.Push(s.last[f], 0, f)
			}
		}
	}
}

// findCycle starts at the block given by earliest, follows predecessors until a block repeats, and
// returns the resulting cycle.
func (s *search) findCycle(earliest, second int32, done []bool) []int32 {
	var path []int32
	for b := earliest; ; {
		if at := slices.Index(path, b); at >= 0 {
			return path[at:]
		}
		path = append(path, b)
		switch {
		case b != earliest && s.last[b] > s.first[earliest]:
			b = earliest
		case b == earliest && second != none && s.last[b] > s.first[second]:
			b = second
		default:
			at := slices.IndexFunc(s.edges, func(e edge) bool { return e.to == b && !done[e.from] })
			b = s.edges[at].from
		}
	}
}
