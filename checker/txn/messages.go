package txn

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"ordeal/checker"
)

// This file formats the messages for transaction anomalies. Its inputs are defects and cycles.

// defectWords holds the names of each kind of defect and a template of its message, in which
// describe replaces the words in capitals.
var defectWords = [...]struct{ name, elle, template string }{
	unwrittenValue:   {"value from nowhere", "", "but VALUE was never written to it"},
	abortedRead:      {"aborted read", "G1a", "but the WRITE by OTHER had failed"},
	duplicateElement: {"duplicate element", "duplicate-elements", "which has VALUE twice, but OTHER appended it once"},
	forkedList:       {"incompatible order", incompatibleOrder, "with VALUE where OTHER had read CONFLICT: neither list is a prefix of the other"},
	intermediateRead: {"intermediate read", "G1b", "but OTHER wrote to it again later in the same transaction"},
	futureRead:       {"future read", "future-read", "which it wrote only later in the same transaction"},
	missedOwnWrite:   {"own write missing", "internal", "without its earlier write in the same transaction"},
	unrepeatableRead: {"non-repeatable read", "internal", "but another version earlier in the same transaction"},
}

const incompatibleOrder = "incompatible-order"

// describe returns the anomaly of a defect.
func (j *analysis) describe(d defect) anomaly {
	o, words := &j.h.Txns[d.txn].Ops[d.op], defectWords[d.kind]
	why := strings.NewReplacer("OTHER", j.txnLabel(int(d.other)), "VALUE", d.value, "WRITE", j.writeLabel(d.value),
		"CONFLICT", d.conflict).Replace(words.template)
	return anomaly{Name: words.name, Elle: words.elle, Txns: []int{int(d.txn), int(d.other)}, Keys: []string{o.Key},
		Message: fmt.Sprintf("%s read %s, %s", j.txnLabel(int(d.txn)), j.holds(o.Key, o.Saw), why)}
}

// torn returns the anomaly of a transaction whose appends to one key are not contiguous or complete
// in the observed order. The argument own is the expected write, and found is the write at its
// position.
func (j *analysis) torn(key, writer, found, own int32) anomaly {
	l := &j.lists[key]
	a := anomaly{Breaks: ReadCommitted, Txns: []int{int(writer), int(l.reader)}, Keys: []string{j.keys[key]}}
	text := fmt.Sprintf("%s read %s, but %s appended",
		j.txnLabel(int(l.reader)), j.holds(j.keys[key], l.longest), j.txnLabel(int(writer)))
	for _, o := range j.of(writer) {
		if o.key == key && o.write != none {
			text += " " + j.source(o.write).Value
		}
	}
	if other := j.writes[found].txn; other != writer && j.writes[own].at != 0 {
		a.Name, a.Elle = "dirty write", "G0"
		a.Txns = append(a.Txns, int(other))
		a.Message = fmt.Sprintf("%s, and %s of %s came between", text, j.source(found).Value, j.txnLabel(int(other)))
		return a
	}
	a.Name, a.Elle = "partial transaction", "G1b"
	a.Message = text + " in this order, atomically"
	return a
}

// describer describes a sequence of edges. It includes the interval of a transaction at the first
// mention, and at every mention if another transaction of the same client is involved.
type describer struct {
	*analysis
	named []int
}

func (t *describer) name(txn int) string {
	busy := slices.ContainsFunc(t.named, func(other int) bool {
		return other != txn && t.h.Txns[other].Client == t.h.Txns[txn].Client
	})
	if slices.Contains(t.named, txn) && !busy {
		return t.clientName(txn)
	}
	t.named = append(t.named, txn)
	return t.txnLabel(txn)
}

// describeEdge describes an edge.
func (t *describer) describeEdge(e edge) string {
	key := checker.KeyName(e.Key)
	from, to := t.name(e.From), t.name(e.To)
	first, second := t.clientName(e.From), t.clientName(e.To)
	switch {
	case e.Kind == realTime && t.h.Txns[e.From].Client == "":
		return fmt.Sprintf("%s had ended before %s began", first, second)
	case e.Kind == realTime:
		return fmt.Sprintf("%s had ended at %s, before %s began at %s", first, checker.Clock(t.h.Txns[e.From].Return),
			second, checker.Clock(t.h.Txns[e.To].Invoke))
	case e.Kind == writeRead:
		return fmt.Sprintf("%s read %s, with the %s by %s, so %s came before %s",
			to, t.seen(e.To, e.Key), t.writeLabel(t.last(e.From, e.Key)), from, first, second)
	case e.Kind == writeWrite:
		text := fmt.Sprintf("the %s to %s by %s came before the %s by %s",
			t.writeLabel(t.last(e.From, e.Key)), key, from, t.writeLabel(t.last(e.To, e.Key)), to)
		if !t.h.Lists {
			text += ", which was read later" // the read is the evidence for the order
		}
		return text
	}
	lacks := "without"
	if !t.h.Lists {
		lacks = "not yet"
	}
	return fmt.Sprintf("%s read %s, %s the %s by %s, so %s came before %s",
		from, t.seen(e.From, e.Key), lacks, t.writeLabel(t.last(e.To, e.Key)), to, first, second)
}

// describePath describes a path. last is the separator before the final edge.
func (t *describer) describePath(way []edge, last string) string {
	var b strings.Builder
	for i, e := range way {
		switch {
		case i == 0:
		case i == len(way)-1:
			b.WriteString(last)
		default:
			b.WriteString("; ")
		}
		b.WriteString(t.describeEdge(e))
	}
	return b.String()
}

// describeCycle describes a cycle, ending with the edge that best shows the contradiction: a real-time
// edge, or else an anti-dependency.
func (t *describer) describeCycle(cycle []edge) string {
	end := func(kind edgeKind) int { return slices.IndexFunc(cycle, func(e edge) bool { return e.Kind == kind }) }
	i := end(realTime)
	if i < 0 {
		i = end(readWrite)
	}
	return t.describePath(slices.Concat(cycle[i+1:], cycle[:i+1]), "; but ")
}

// describeAnomaly describes a classified cycle.
func (t *describer) describeAnomaly(a *anomaly) string {
	if a.Name == lostUpdate {
		return t.describeLostUpdate(a.Cycle)
	}
	return t.describeCycle(a.Cycle)
}

// describeLostUpdate describes a lost update.
func (t *describer) describeLostUpdate(cycle []edge) string {
	a, b, key := cycle[0].From, cycle[0].To, cycle[0].Key
	return fmt.Sprintf("%s read %s and then wrote %s, %s read %s and then wrote %s: neither saw the other's",
		t.name(a), t.seen(a, key), t.last(a, key), t.name(b), t.seen(b, key), t.last(b, key))
}

// describeVersions explains why the register version that a transaction read is older than the one that
// it missed.
func (t *describer) describeVersions(p *proof) string {
	c := p.clash
	older, newer := int(p.txnOf(c.either.to)), int(p.txnOf(c.either.from))
	key := t.keys[c.either.key]
	return fmt.Sprintf("and %s is newer than %s, since %s",
		t.last(newer, key), t.last(older, key), t.describePath(t.edges(p.graph, c.eitherWay), "; and "))
}

// describeConflict describes two writers of one key, neither of which can have committed first.
func (t *describer) describeConflict(p *proof) string {
	c := p.clash
	a, b := int(p.txnOf(c.or.from)), int(p.txnOf(c.or.to))
	both := fmt.Sprintf("%s and %s both wrote %s, so one must have ended before the other took its snapshot",
		t.name(a), t.name(b), checker.KeyName(t.keys[c.or.key]))
	notA, notB := t.describePath(t.edges(p.graph, c.orWay), "; and "), t.describePath(t.edges(p.graph, c.eitherWay), "; and ")
	return fmt.Sprintf("%s. It was not %s, since %s; and not %s, since %s", both, t.clientName(a), notA, t.clientName(b), notB)
}

// seen formats a transaction's first read of a key.
func (j *analysis) seen(t int, key string) string {
	for i := range j.h.Txns[t].Ops {
		if o := &j.h.Txns[t].Ops[i]; o.Kind == Read && o.Known && o.Key == key {
			return j.holds(key, o.Saw)
		}
	}
	return checker.KeyName(key)
}

// last returns the last value that a transaction wrote to a key.
func (j *analysis) last(t int, key string) (value string) {
	for i := range j.h.Txns[t].Ops {
		if o := &j.h.Txns[t].Ops[i]; o.Kind != Read && o.Key == key {
			value = o.Value
		}
	}
	return value
}

// clientName returns the name of a transaction's client.
func (j *analysis) clientName(t int) string {
	name := j.h.Txns[t].Client
	if _, err := strconv.Atoi(name); err == nil {
		return "c" + name
	}
	return name
}

// txnLabel identifies a transaction by its client and its interval.
func (j *analysis) txnLabel(t int) string {
	x := &j.h.Txns[t]
	end := ", " + checker.Clock(x.Return) + "]"
	if x.Return == checker.Never {
		end = ", open)"
	}
	text := j.clientName(t) + " at [" + checker.Clock(x.Invoke) + end
	if x.Outcome == checker.Unknown && j.counts[t] {
		by, _ := j.witness(t)
		text += " (unknown, but " + j.clientName(by) + " saw it)"
	}
	return text
}

// elementsShown is the maximum number of list elements in a message. The last ones are shown.
const elementsShown = 6

// holds formats the result of a read: "x = [1 2]", "x = 7", "x absent".
func (j *analysis) holds(key string, saw []string) string {
	key = checker.KeyName(key)
	switch n := len(saw) - elementsShown; {
	case !j.h.Lists && len(saw) == 0:
		return key + " absent"
	case !j.h.Lists:
		return key + " = " + saw[0]
	case n > 0:
		return fmt.Sprintf("%s = [%d more, %s]", key, n, strings.Join(saw[n:], " "))
	}
	return key + " = [" + strings.Join(saw, " ") + "]"
}

// writeLabel returns "append of" or "write of", followed by the value.
func (j *analysis) writeLabel(value string) string {
	if j.h.Lists {
		return "append of " + value
	}
	return "write of " + value
}

// addOlder extends the message with the reason why the version that was read is older than the
// missed write.
func (t *describer) addOlder(a *anomaly, p *proof) {
	for i := t.usesOf[p.missed.from]; i < t.usesOf[p.missed.from+1]; i++ {
		if u := &t.uses[i]; u.key == p.missed.key && u.saw > 0 {
			older := t.edges(p.graph, p.path(u.saw-1, p.missed.to))
			for _, e := range older {
				a.Txns, a.Keys = append(a.Txns, e.From), append(a.Keys, e.Key)
			}
			key := t.keys[u.key]
			a.Message += fmt.Sprintf("; and %s is newer than %s, since %s", t.last(int(p.missed.to), key), t.last(int(u.saw-1), key), t.describePath(older, "; and "))
		}
	}
}
