package txn

import (
	"math"
	"slices"

	"ordeal/checker"
	"ordeal/world"
)

// The oracle checks small histories by brute force: it tries every order, with every subset of the
// transactions of unknown outcome. It shares only the history types with the checker. Keys are "a",
// "b" and so on.

const oracleKeys = 4

// state holds the content of each key: a list, or the single value of a register.
type state [oracleKeys][]string

func keyOf(o *Op) int { return int(o.Key[0] - 'a') }

// apply executes a transaction atomically. It returns false if a read has a different result.
func (s state) apply(h *History, t *Txn) (state, bool) {
	for i := range t.Ops {
		o := &t.Ops[i]
		k := keyOf(o)
		switch {
		case o.Kind == Append:
			s[k] = append(slices.Clip(s[k]), o.Value)
		case o.Kind == Write:
			s[k] = []string{o.Value}
		case o.Known && !slices.Equal(s[k], o.Saw):
			return s, false
		}
	}
	return s, true
}

// withOracleKeys returns a copy of h with its keys renamed to the letters that the oracle expects.
func withOracleKeys(h *History) *History {
	letters := map[string]string{}
	l := &History{Lists: h.Lists, Txns: slices.Clone(h.Txns)}
	for i := range l.Txns {
		l.Txns[i].Ops = slices.Clone(l.Txns[i].Ops)
		for k := range l.Txns[i].Ops {
			o := &l.Txns[i].Ops[k]
			if letters[o.Key] == "" {
				letters[o.Key] = string(rune('a' + len(letters)))
			}
			o.Key = letters[o.Key]
		}
	}
	return l
}

func writeSet(t *Txn) (keys int) {
	for i := range t.Ops {
		if t.Ops[i].Kind != Read {
			keys |= 1 << keyOf(&t.Ops[i])
		}
	}
	return keys
}

func returnTime(t *Txn) world.Time {
	if t.Outcome == checker.Ok {
		return t.Return
	}
	return math.MaxInt64
}

// oracle reports whether a history satisfies a level.
func oracle(h *History, l Level) bool {
	must := 0
	may := 0
	for i := range h.Txns {
		switch h.Txns[i].Outcome {
		case checker.Ok:
			must |= 1 << i
		case checker.Unknown:
			may |= 1 << i
		}
	}
	r := partialOrder{h: h, level: l}
	if l == ReadUncommitted {
		return r.tryAll(must) // the others may have aborted
	}
	for some := may; ; some = (some - 1) & may {
		if r.tryAll(must | some) {
			return true
		}
		if some == 0 {
			return false
		}
	}
}

// partialOrder is a partial commit order.
type partialOrder struct {
	h     *History
	level Level
	// states holds the empty initial state and the state after each commit. done holds the
	// committed transactions.
	states []state
	done   []*Txn
	// At causal levels, from holds for each committed transaction the state from which it read each
	// key, or -1.
	from [][oracleKeys]int
}

func (po *partialOrder) tryAll(left int) bool {
	po.states = append(po.states[:0], state{})
	po.done = po.done[:0]
	po.from = po.from[:0]
	return po.next(left)
}

// next reports whether the order can be completed with the remaining transactions. Bit i of left is
// set if transaction i remains.
func (po *partialOrder) next(left int) bool {
	if left == 0 && po.level == ReadUncommitted {
		return po.writesOrdered()
	}
	if left == 0 {
		return po.level != Causal && po.level != ReadAtomic || po.allVisible()
	}
	for i := range po.h.Txns {
		t := &po.h.Txns[i]
		if left>>i&1 == 0 || po.tooEarly(t, left) || !po.canCommit(t) {
			continue
		}
		after := po.states[len(po.states)-1]
		for k := range t.Ops {
			if o := &t.Ops[k]; o.Kind == Append {
				after[keyOf(o)] = append(slices.Clip(after[keyOf(o)]), o.Value)
			} else if o.Kind == Write {
				after[keyOf(o)] = []string{o.Value}
			}
		}
		po.states = append(po.states, after)
		po.done = append(po.done, t)
		if po.next(left &^ (1 << i)) {
			return true
		}
		po.states = po.states[:len(po.states)-1]
		po.done = po.done[:len(po.done)-1]
		po.from = po.from[:min(len(po.from), len(po.done))]
	}
	return false
}

// follows reports whether the level requires b to follow a.
func (po *partialOrder) follows(a, b *Txn) bool {
	return returnTime(a) < b.Invoke && (po.level.RealTime() || po.level.requiresSessionOrder() && a.Client == b.Client)
}

// tooEarly reports whether t must follow a transaction that has not been ordered yet.
func (po *partialOrder) tooEarly(t *Txn, left int) bool {
	for i := range po.h.Txns {
		if left>>i&1 == 1 && po.follows(&po.h.Txns[i], t) {
			return true
		}
	}
	return false
}

// canCommit reports whether t can commit next.
func (po *partialOrder) canCommit(t *Txn) bool {
	last := len(po.states) - 1
	switch po.level {
	case StrictSerializable, StrongSessionSerializable, Serializable:
		_, ok := po.states[last].apply(po.h, t)
		return ok
	case ReadUncommitted:
		return true
	case ReadCommitted:
		return po.readsCommitted(t)
	}
	if po.level == Causal || po.level == ReadAtomic {
		return po.assignReadStates(t)
	}
	first := 0
	for i, u := range po.done {
		if po.follows(u, t) {
			first = i + 1
		}
	}
	for s := last; s >= first; s-- {
		if _, ok := po.states[s].apply(po.h, t); ok {
			return true
		}
		if s > 0 && writeSet(po.done[s-1])&writeSet(t) != 0 {
			return false // an older snapshot would cause a write conflict
		}
	}
	return false
}

// readsCommitted reports whether each read of t observed the state after some earlier commit, or a
// prefix of t's own writes. The appends of t follow the last commit.
func (po *partialOrder) readsCommitted(t *Txn) bool {
	for i := range t.Ops {
		o := &t.Ops[i]
		if o.Kind != Read || !o.Known {
			continue
		}
		var own []string
		for k := range t.Ops[:i] {
			if t.Ops[k].Kind != Read && t.Ops[k].Key == o.Key {
				own = append(own, t.Ops[k].Value)
			}
		}
		if !po.readable(o, own) {
			return false
		}
	}
	return true
}

func (po *partialOrder) readable(o *Op, own []string) bool {
	for _, s := range po.states {
		if slices.Equal(s[keyOf(o)], o.Saw) {
			return true
		}
	}
	for n := range own {
		seen := own[n : n+1]
		if po.h.Lists {
			seen = slices.Concat(po.states[len(po.states)-1][keyOf(o)], own[:n+1])
		}
		if slices.Equal(seen, o.Saw) {
			return true
		}
	}
	return false
}

// writesOrdered reports whether the commit order is consistent with every read at read uncommitted.
func (po *partialOrder) writesOrdered() bool {
	for n, t := range po.done {
		for i := range t.Ops {
			o := &t.Ops[i]
			if !o.Known || len(o.Saw) == 0 {
				continue
			}
			if po.h.Lists && !po.isDirtyPrefix(o.Key, o.Saw, po.states[len(po.done)][keyOf(o)]) ||
				!po.h.Lists && !po.isValidDirtyRead(n, i) {
				return false
			}
		}
	}
	return true
}

// wroteValue reports whether t wrote a value to a key, and whether it wrote the key again
// afterwards.
func wroteValue(t *Txn, key, value string) (wrote, replaced bool) {
	for _, o := range t.Ops {
		if o.Kind != Read && o.Key == key {
			wrote, replaced = wrote || o.Value == value, wrote
		}
	}
	return wrote, replaced
}

// isDirtyPrefix reports whether saw is a prefix of list, apart from uncommitted elements.
func (po *partialOrder) isDirtyPrefix(key string, saw, list []string) bool {
	if len(saw) == 0 || len(list) > 0 && saw[0] == list[0] && po.isDirtyPrefix(key, saw[1:], list[1:]) {
		return true
	}
	return slices.ContainsFunc(po.h.Txns, func(t Txn) bool {
		wrote, _ := wroteValue(&t, key, saw[0])
		return wrote && t.Outcome != checker.Ok
	}) && po.isDirtyPrefix(key, saw[1:], list)
}

// isValidDirtyRead reports whether read i of the n-th commit saw a value that was written. A committed
// version that the reader overwrites must precede the reader.
func (po *partialOrder) isValidDirtyRead(n, i int) bool {
	o := &po.done[n].Ops[i]
	overwrites := writeSet(&Txn{Ops: po.done[n].Ops[i:]})>>keyOf(o)&1 == 1
	for w := range po.h.Txns {
		wrote, replaced := wroteValue(&po.h.Txns[w], o.Key, o.Saw[0])
		if wrote && (!overwrites || replaced || slices.Index(po.done, &po.h.Txns[w]) <= n) {
			return true
		}
	}
	return false
}

// assignReadStates reports whether each key that t read matches some state, and records the first such
// state.
func (po *partialOrder) assignReadStates(t *Txn) bool {
	var from [oracleKeys]int
	for k := range oracleKeys {
		from[k] = -1
		only := Txn{}
		for _, o := range t.Ops {
			if keyOf(&o) == k {
				only.Ops = append(only.Ops, o)
			}
		}
		if !slices.ContainsFunc(only.Ops, func(o Op) bool { return o.Kind == Read && o.Known }) {
			continue
		}
		own := slices.IndexFunc(only.Ops, func(o Op) bool { return o.Kind != Read })
		first := 0
		if own >= 0 && po.h.Lists && slices.ContainsFunc(only.Ops[own:],
			func(o Op) bool { return o.Kind == Read && o.Known }) {
			first = len(po.states) - 1 // its own appends follow the last commit
		}
		from[k] = slices.IndexFunc(po.states[first:], func(s state) bool {
			_, ok := s.apply(po.h, &only)
			return ok
		})
		if from[k] < 0 {
			return false
		}
		from[k] += first
		if own >= 0 && !po.h.Lists && !slices.ContainsFunc(only.Ops[:own], func(o Op) bool { return o.Known }) {
			from[k] = -1 // it read only its own write
		}
	}
	po.from = append(po.from[:len(po.done)], from)
	return true
}

// allVisible reports whether each transaction observed all writes of the transactions that it
// observed and, for causal consistency, everything that those observed.
func (po *partialOrder) allVisible() bool {
	saw := make([]int, len(po.done))
	for t := range po.done {
		for k, from := range po.from[t] {
			for w := range po.done[:max(from, 0)] {
				last := !slices.ContainsFunc(po.done[w+1:from], func(u *Txn) bool { return writeSet(u)>>k&1 == 1 })
				if writeSet(po.done[w])>>k&1 == 1 && (po.h.Lists || last) {
					saw[t] |= 1 << w
				}
			}
		}
		for w := range po.done[:t] {
			if po.level == Causal && po.follows(po.done[w], po.done[t]) {
				saw[t] |= 1 << w
			}
		}
		for w := range po.done[:t] {
			if po.level == Causal && saw[t]>>w&1 == 1 {
				saw[t] |= saw[w]
			}
		}
		for k, from := range po.from[t] {
			for w := max(from, 0); w < t && from >= 0; w++ {
				if saw[t]>>w&1 == 1 && writeSet(po.done[w])>>k&1 == 1 {
					return false
				}
			}
		}
	}
	return true
}
