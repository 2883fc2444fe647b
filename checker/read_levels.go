package checker

import (
	"fmt"
	"slices"
	"strings"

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

// readsLevels are the levels, the strongest first.
var readsLevels = [...]struct {
	name  Reads
	level reads.Level
	// promise is what a violation is one of.
	promise string
}{{OwnWrites, reads.OwnWrites, "read your writes"}, {MonotonicReads, reads.Monotonic, "monotonic reads"}, {StaleReads, reads.Stale, "reads of what was there"}}

// ParseReads reads the name of a level; "" and linearizable are no less than that.
func ParseReads(name string) (Reads, error) {
	switch name {
	case "", "linearizable":
		return "", nil
	case string(EventualReads):
		return EventualReads, nil
	}
	for _, l := range readsLevels {
		if string(l.name) == name {
			return l.name, nil
		}
	}
	return "", fmt.Errorf("unknown promise %q: want linearizable, own-writes, monotonic, stale or eventual", name)
}

func (r Reads) level() reads.Level {
	for _, l := range readsLevels {
		if l.name == r {
			return l.level
		}
	}
	panic(fmt.Sprintf("no level of reads: %q", string(r)))
}

// promise names what somebody breaks who does not have a level.
func (r Reads) promise() string {
	for _, l := range readsLevels {
		if l.name == r {
			return l.promise
		}
	}
	return checkLinear
}

// WeakerReads is the strongest level that a history has on all keys, if it is not linearizable; "" is none of them.
// known is false where that is not certain.
func WeakerReads(h Operations, opts Options) (holds Reads, known bool) {
	opts.Engine, opts.Reads = Auto, ""
	c := checking{h, opts}
	s := split(h, opts.work, nil)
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
	switch reads.Check(all, start, level.level()) {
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
	core := c.shrinkWeakly(k.steps)
	f := c.counterexample(k, core, c.wrongRead(core))
	f.Check, f.Message, f.Confirmed = c.promise(core), c.narrateWeakly(k, core), porcupine.Illegal
	return f
}

// promise names the weakest level that steps don't have.
func (c *checking) promise(core []step) string {
	for _, l := range slices.Backward(readsLevels[:]) {
		if c.weakly(core, l.name) == unexplained {
			return l.promise
		}
	}
	return checkLinear
}

// shrinkWeakly finds the first answer that was wrong, and a few steps that no order explains.
func (c *checking) shrinkWeakly(steps []step) []step {
	wrong := func(some []step) bool { return c.weakly(some, c.opts.Reads) == unexplained }
	var ends []int
	for i := range steps {
		if steps[i].Sure && steps[i].Kind == register.Read {
			ends = append(ends, i)
		}
	}
	slices.SortStableFunc(ends, func(a, b int) int { return int(min(1, max(-1, steps[a].Ret-steps[b].Ret))) })
	// What no order explains stays so, whatever is added.
	n, _ := slices.BinarySearchFunc(ends, true, func(i int, _ bool) int {
		if wrong(cutAt(steps, steps[i].Ret)) {
			return 0
		}
		return -1
	})
	cur := steps
	if n < len(ends) {
		last := steps[ends[n]].Ret
		cur = slices.DeleteFunc(slices.Clone(steps), func(st step) bool { return st.Call > last || st.Kind == register.Read && st.Ret > last })
	}
	cur = ddmin.Minimize(cur, without, wrong)
	register.Sort(cur)
	return cur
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

// wrongRead is the last of the reads of which less is demanded.
func (c *checking) wrongRead(core []step) int {
	last := none
	for i := range core {
		if isRead(c.op(&core[i])) && (last == none || core[i].Ret >= core[last].Ret) {
			last = i
		}
	}
	return last
}

// narrateWeakly tells in one sentence what the last read of some steps has to do with the others.
func (c *checking) narrateWeakly(k *keyHistory, core []step) string {
	at := c.wrongRead(core)
	if at == none {
		return c.describeCore(k, core)
	}
	wrong := &core[at]
	who, told := c.op(wrong).Client, c.describeRead(k, wrong)
	var writer, own, before *step
	var others []string
	for i := range core {
		st := &core[i]
		o := c.op(st)
		switch {
		case i == at:
		case st.Kind != register.Read && st.Value == wrong.Saw():
			writer = st
		case o.Client != who && isRead(o) && !slices.Contains(others, o.Who()):
			others = append(others, o.Who())
		case o.Client == who && isRead(o):
			before = st
		case o.Client == who && st.Sure:
			own = st
		}
	}
	switch {
	case writer == nil && wrong.Saw() != absent && len(core) == 1:
		return told + ", " + c.origin(k.key, k.values[wrong.Saw()])
	case writer != nil && len(core) == 2 && writer.Call > wrong.Ret:
		return told + ", " + early(c.op(writer))
	case len(others) > 0:
		return fmt.Sprintf("%s, which does not fit the order in which %s saw the writes", told, strings.Join(others, " and "))
	case before != nil:
		return fmt.Sprintf("%s, which is older than what the same client had read before: %s", told, c.describeRead(k, before))
	case own != nil:
		return fmt.Sprintf("%s, which is older than what the same client had written before: %s %s", told, c.describeWrite(k, own), c.op(own).span())
	default:
		return fmt.Sprintf("%s, which no order of the writes explains", told)
	}
}
