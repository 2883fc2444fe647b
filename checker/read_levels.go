package checker

import (
	"fmt"
	"slices"

	"github.com/anishathalye/porcupine"

	"ordeal/checker/internal/ddmin"
	"ordeal/checker/internal/reads"
	"ordeal/checker/internal/register"
)

// Reads says how much is demanded of reads, that is, of gets and scans. Writes, conditional ones included, are
// linearizable at any level. All levels are about one key at a time, and each of them demands what those before it do.
type Reads string

// The levels below linearizability. The names are those of the session guarantees (Terry et al., 1994).
const (
	// StaleReads: a read returns what the key held at some moment before the read returned, however long ago. So a read
	// of a value that nobody wrote, that was written only later, or by an operation that failed, is wrong.
	StaleReads Reads = "stale"
	// MonotonicReads: and no client reads an older value than it has read before.
	MonotonicReads Reads = "monotonic"
	// OwnWrites: and no client reads an older value than it has written itself, once that was confirmed. With
	// linearizable writes this makes all four session guarantees, as ZooKeeper gives them.
	OwnWrites Reads = "own-writes"
	// EventualReads: in the end, reads return everything. It is for objects whose replicas converge, and Check does not
	// judge it.
	EventualReads Reads = "eventual"
)

// readsLevel is a level of Reads with the name of the property that its violations carry.
type readsLevel struct {
	name    Reads
	level   reads.Level
	promise string
}

// readsLevels holds the levels, the strongest first.
var readsLevels = []readsLevel{
	{OwnWrites, reads.OwnWrites, "read your writes"},
	{MonotonicReads, reads.Monotonic, "monotonic reads"},
	{StaleReads, reads.Stale, "reads of what was there"},
}

// ParseReads returns the level with the given name. It returns "" for "" and "linearizable".
func ParseReads(name string) (Reads, error) {
	switch r := Reads(name); r {
	case "linearizable":
		return "", nil
	case "", OwnWrites, MonotonicReads, StaleReads, EventualReads:
		return r, nil
	}
	return "", fmt.Errorf("unknown promise %q: want linearizable, own-writes, monotonic, stale or eventual", name)
}

// level returns the entry of r in readsLevels. It panics if Check does not support r.
func (r Reads) level() readsLevel {
	i := slices.IndexFunc(readsLevels, func(l readsLevel) bool { return l.name == r })
	if i < 0 {
		panic(fmt.Sprintf("unsupported level of reads %q", string(r)))
	}
	return readsLevels[i]
}

// WeakerReads is the strongest level that a history has on all keys, if it is not linearizable; "" is none of them.
// known is false where that is not certain.
func WeakerReads(h Operations, opts Options) (holds Reads, known bool) {
	opts.Engine, opts.Reads = Auto, ""
	c := checking{h, opts}
	s := split(h, nil)
	if s.malformed != nil || len(s.scans) > 0 {
		return "", false
	}
	var failed []*keyHistory
	for i, f := range c.judge(s.keys) {
		if f != nil && f.Message == "" {
			return "", false
		} else if f != nil {
			failed = append(failed, s.keys[i])
		}
	}
	if len(failed) == 0 {
		return "", false
	}
	for _, l := range readsLevels {
		c.opts.Reads = l.name
		found := slices.DeleteFunc(c.judge(failed), func(f *Finding) bool { return f == nil })
		if len(found) == 0 {
			return l.name, true
		}
		known = slices.ContainsFunc(found, func(f *Finding) bool { return f.Message != "" })
	}
	return "", known
}

// isRead says whether less may be demanded of an operation.
func isRead(o *Op) bool { return o.Kind == Get || o.Kind == Scan }

// weakly judges the steps of a key.
func (c *checking) weakly(steps []step, level Reads) judgement {
	all, start := c.sessions(steps)
	if _, _, overlap := reads.Overlap(all); overlap && level != StaleReads {
		return entangled
	}
	switch reads.Check(all, start, level.level().level) {
	case reads.Explained:
		return explained
	case reads.Unexplained:
		return unexplained
	default:
		return untraced
	}
}

// sessions adds to steps who did them. What the key held at the start is no step then.
func (c *checking) sessions(steps []step) (all []reads.Step, start value) {
	all = make([]reads.Step, 0, len(steps))
	var room OpBuffer
	for _, st := range steps {
		o := c.h.At(int(st.Op), &room)
		if o.Client == Start {
			start = st.Value
			continue
		}
		all = append(all, reads.Step{Step: st, Client: o.Client, Loose: isRead(o)})
	}
	return all, start
}

// explainWeakly returns the counterexample of a key whose reads violate the requested level.
func (c *checking) explainWeakly(k *keyHistory) Finding {
	s := shrinker{check: func(steps []step) judgement { return c.weakly(steps, c.opts.Reads) }}
	core := ddmin.Minimize(s.prefix(k.steps), without, func(steps []step) bool { return s.check(steps) == unexplained })
	register.Sort(core)
	f := c.counterexample(k, core, isRead)
	f.Check, f.Confirmed = c.promise(core), porcupine.Illegal
	return f
}

// promise names the weakest level that steps don't have.
func (c *checking) promise(core []step) string {
	for _, l := range slices.Backward(readsLevels) {
		if c.weakly(core, l.name) == unexplained {
			return l.promise
		}
	}
	return checkLinear
}

// without leaves out steps from one place to another, and with a write all who saw its value, whoever wrote that. If an
// order explained the steps, it still does.
func without(steps []step, from, to int) []step {
	gone := map[value]bool{}
	for i := from; i < to; i++ {
		if steps[i].Kind != register.Read {
			gone[steps[i].Value] = true
		}
	}
	var left []step
	for i, st := range steps {
		sight := st.Kind == register.Read && (gone[st.Value] || st.Untold() && len(gone) > 0)
		if i >= from && i < to || sight {
			continue
		}
		if st.Kind == register.Swap && gone[st.Expect] {
			st.Forget()
		}
		left = append(left, st)
	}
	return left
}
