package checker

import (
	"fmt"
	"slices"

	"ordeal/checker/internal/ddmin"
	"ordeal/checker/internal/reads"
	"ordeal/checker/internal/register"
	"ordeal/internal/phrase"
)

// Reads is the consistency level required of gets and scans. The zero value requires
// linearizability. Writes, including conditional ones, must be linearizable at every level. Each
// level applies to one key at a time and implies the levels before it.
type Reads string

// linearizableReads is the default level, which is the strongest.
const linearizableReads Reads = ""

// The levels weaker than linearizability, named after the session guarantees (Terry et al., 1994).
const (
	// StaleReads requires that a read return a value that the key held at some time before the read
	// returned, however long ago. It rules out values that were never written, were written later,
	// or were written by a failed operation.
	StaleReads Reads = "stale"
	// MonotonicReads also requires that no client read an older value than it has read before.
	MonotonicReads Reads = "monotonic"
	// OwnWrites also requires that no client read a value older than its own acknowledged writes.
	// With linearizable writes, this provides all four session guarantees, as in ZooKeeper.
	OwnWrites Reads = "own-writes"
	// EventualReads requires only that final reads reflect all writes. It applies to objects whose
	// replicas converge; Check does not support it.
	EventualReads Reads = "eventual"
)

// readsLevel pairs a read level with the property name under which its violations are reported.
type readsLevel struct {
	name      Reads
	level     reads.Level
	property  string
	guarantee string
}

// readsLevels holds the levels, the strongest first.
var readsLevels = []readsLevel{
	{name: linearizableReads, property: checkLinear, guarantee: linearizability},
	{name: OwnWrites, level: reads.OwnWrites, property: "read your writes", guarantee: ownWritesVisible},
	{name: MonotonicReads, level: reads.Monotonic, property: "monotonic reads", guarantee: readsAdvance},
	{name: StaleReads, level: reads.Stale, property: "reads of written values", guarantee: onlyWrittenValues},
}

// ParseReads returns the level with the given name, or an error that lists the valid names. It
// returns "" for "" and "linearizable".
func ParseReads(name string) (Reads, error) {
	r := Reads(name)
	switch r {
	case "linearizable":
		return linearizableReads, nil
	case linearizableReads, OwnWrites, MonotonicReads, StaleReads, EventualReads:
		return r, nil
	}
	valid := []string{
		"linearizable", string(OwnWrites), string(MonotonicReads), string(StaleReads), string(EventualReads),
	}
	return "", fmt.Errorf("unknown read level %q %s", name, phrase.Suggest(name, valid))
}

// lookup returns the entry of r in readsLevels. It panics if Check does not support r.
func (r Reads) lookup() readsLevel {
	i := slices.IndexFunc(readsLevels, func(l readsLevel) bool { return l.name == r })
	if i < 0 {
		panic(fmt.Sprintf("unsupported read level %q", string(r)))
	}
	return readsLevels[i]
}

// WeakerReads returns the strongest level that a non-linearizable history satisfies on all keys, or
// "" if it satisfies none. known is false if the level could not be determined, or if no key
// violates linearizability.
func WeakerReads(h Operations, opts Options) (holds Reads, known bool) {
	opts.Engine = Auto
	opts.Reads = linearizableReads
	c := checkRun{h: h, opts: opts}
	s := splitRegisters(h)
	if s.malformed != nil || len(s.scanViolations) > 0 {
		return "", false
	}

	keys := s.keys
	// A key that satisfies a level also satisfies the weaker ones, so each round checks only the
	// keys that the previous round has left.
	for _, l := range readsLevels {
		c.opts.Reads = l.name
		found := c.checkAll(keys)
		var left []*keyHistory // the keys that are not known to satisfy the level
		for i, r := range found {
			if r == nil {
				continue
			}
			if !r.failed() && l.name == linearizableReads {
				return "", false // it is undecided whether the key is linearizable
			}
			left = append(left, keys[i])
		}
		if len(left) == 0 {
			return l.name, l.name != linearizableReads
		}
		keys = left
		known = slices.ContainsFunc(found, (*Result).failed)
	}
	return "", known
}

// checkLevel checks the steps of a key at the given read level.
func (c *checkRun) checkLevel(steps []step, level Reads) keyResult {
	all := make([]reads.SessionStep, 0, len(steps))
	start := absent
	var buf OpBuffer
	for _, st := range steps {
		if o := c.h.At(int(st.Op), &buf); o.Client == Start {
			start = st.Value
		} else {
			all = append(all, reads.SessionStep{KeyStep: st, Client: o.Client, WeakRead: isRead(o)})
		}
	}
	if level != StaleReads && reads.Overlap(all) {
		return clientOverlap
	}
	consistent, decided := reads.Check(all, start, level.lookup().level)
	if !decided {
		return writersUnknown
	}
	return resultOf(consistent)
}

// explainLevel returns the counterexample of a key whose reads violate the requested level. It is
// reported under the weakest level that it violates.
func (c *checkRun) explainLevel(k *keyHistory) *Violation {
	s := shrinker{check: func(steps []step) keyResult { return c.checkLevel(steps, c.opts.Reads) }}
	fails := func(steps []step) bool { return s.check(steps) == keyNotLinearizable }
	prefix := s.shortestFailingPrefix(k.steps)
	core := ddmin.Minimize(prefix, removeStepsAndReaders, fails)
	register.Sort(core)
	v := c.counterexample(k, core, isRead)
	for _, l := range readsLevels[1:] {
		if c.checkLevel(core, l.name) == keyNotLinearizable {
			v.Check = l.property
			v.Guarantee = l.guarantee
		}
	}
	return v
}

// removeStepsAndReaders removes steps[from:to]. It also removes every read of a value that those
// steps wrote, even if the read observed another write of the same value. If the input satisfied a
// read level, so does the result.
func removeStepsAndReaders(steps []step, from, to int) []step {
	gone := map[value]bool{}
	for i := from; i < to; i++ {
		if steps[i].Kind != register.Read {
			gone[steps[i].Value] = true
		}
	}
	var left []step
	for i, st := range steps {
		// A blind refusal may have observed any of the removed values.
		observesGone := st.Kind == register.Read && (gone[st.Value] || (st.ValueUnknown() && len(gone) > 0))
		inChunk := i >= from && i < to
		if inChunk || observesGone {
			continue
		}
		if st.Kind == register.Swap && gone[st.Expect] {
			st.DropCondition()
		}
		left = append(left, st)
	}
	return left
}
