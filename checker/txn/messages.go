package txn

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"ordeal/checker"
	"ordeal/internal/xslices"
)

// This file formats the messages for transaction anomalies. Its inputs are defects and cycles.

// defectTemplates holds the names of each kind of defect and a template of its message, in which
// describe replaces the words in capitals.
var defectTemplates = [...]struct {
	// name is the common name of the anomaly.
	name string
	// elle is Elle's name for it, or "" if there is none.
	elle string
	// template continues the sentence "T read x = v, ".
	template string
}{
	unwrittenValue: {name: "value from nowhere", template: "but VALUE was never written to it"},
	abortedRead:    {name: "aborted read", elle: "G1a", template: "but the WRITE by OTHER had failed"},
	duplicateElement: {
		name:     "duplicate element",
		elle:     "duplicate-elements",
		template: "which has VALUE twice, but OTHER appended it once",
	},
	forkedList: {
		name:     "incompatible order",
		elle:     incompatibleOrder,
		template: "with VALUE where OTHER had read CONFLICT: neither list is a prefix of the other",
	},
	intermediateRead: {
		name:     "intermediate read",
		elle:     "G1b",
		template: "but OTHER wrote to it again later in the same transaction",
	},
	futureRead: {
		name:     "future read",
		elle:     "future-read",
		template: "which it wrote only later in the same transaction",
	},
	missedOwnWrite: {
		name:     "own write missing",
		elle:     "internal",
		template: "without its earlier write in the same transaction",
	},
	unrepeatableRead: {
		name:     "non-repeatable read",
		elle:     "internal",
		template: "but had read a different version earlier in the same transaction",
	},
}

// incompatibleOrder is Elle's name for a forked list.
const incompatibleOrder = "incompatible-order"

// describe returns the anomaly of a defect. The caller must set the level that the anomaly breaks.
func (an *analysis) describe(d defect) anomaly {
	o := &an.h.Txns[d.txn].Ops[d.op]
	words := defectTemplates[d.kind]
	format := func(label func(txn int) string) string {
		replacer := strings.NewReplacer(
			"OTHER", label(int(d.other)),
			"VALUE", d.value,
			"WRITE", an.writeLabel(d.value),
			"CONFLICT", d.conflict,
		)
		reason := replacer.Replace(words.template)
		return fmt.Sprintf("%s read %s, %s", label(int(d.txn)), an.formatRead(o.Key, o.Saw), reason)
	}
	return anomaly{
		Name:    words.name,
		Elle:    words.elle,
		Txns:    []int{int(d.txn), int(d.other)},
		Keys:    []string{o.Key},
		Message: format(an.txnLabel),
		Brief:   format(an.briefLabels([]int{int(d.txn), int(d.other)})),
	}
}

// tornWriteAnomaly returns the anomaly for a transaction whose appends to one key are not
// contiguous or not complete in the observed order. The argument own is the write that was expected
// at a position, and found is the write that was observed there.
func (an *analysis) tornWriteAnomaly(key, writer, found, own int32) anomaly {
	l := &an.lists[key]
	a := anomaly{Breaks: ReadCommitted, Txns: []int{int(writer), int(l.reader)}, Keys: []string{an.keys[key]}}
	label := an.briefLabels(a.Txns)
	a.Brief = fmt.Sprintf("%s read %s, where the appends by %s are incomplete, apart or out of order",
		label(int(l.reader)), an.formatRead(an.keys[key], l.longest), label(int(writer)))
	text := fmt.Sprintf("%s read %s, but %s appended",
		an.txnLabel(int(l.reader)), an.formatRead(an.keys[key], l.longest), an.txnLabel(int(writer)))
	for _, o := range an.txnOps(writer) {
		if o.key == key && o.write != none {
			text += " " + an.source(o.write).Value
		}
	}

	other := an.writes[found].txn
	a.Txns = append(a.Txns, int(other))
	an.addWitnesses(&a)

	// If the expected append was observed at another position and a different transaction took its
	// place, the writes are interleaved. Otherwise they are incomplete or out of order.
	if other != writer && an.writes[own].at != 0 {
		a.Name = "dirty write"
		a.Elle = "G0"
		a.Message = fmt.Sprintf("%s, and %s from %s was interleaved with them",
			text, an.source(found).Value, an.txnLabel(int(other)))
		return a
	}

	a.Name = "partial transaction"
	a.Elle = "G1b"
	a.Message = text + " in this order, atomically"
	return a
}

// describer describes a sequence of edges. It includes the interval of a transaction at the first
// mention, and at every mention if another transaction of the same client is involved.
type describer struct {
	*analysis
	// named holds the transactions that have been mentioned.
	named []int
	// cited holds the keys that have been mentioned.
	cited []string
}

// addCited adds the transactions and keys that have been mentioned to an anomaly, with the witnesses
// of their commits.
func (d *describer) addCited(a *anomaly) {
	a.Txns = append(a.Txns, d.named...)
	a.Keys = append(a.Keys, d.cited...)
	d.addWitnesses(a)
}

// name returns the text for the next mention of a transaction, and records the mention.
func (d *describer) name(txn int) string {
	ambiguous := slices.ContainsFunc(d.named, func(other int) bool {
		return other != txn && d.h.Txns[other].Client == d.h.Txns[txn].Client
	})
	if slices.Contains(d.named, txn) && !ambiguous {
		return d.clientName(txn)
	}
	d.named = append(d.named, txn)
	return d.txnLabel(txn)
}

// describeEdge describes an edge. It must be called for the edges in the order in which they appear
// in the message, since it records which transactions have been mentioned.
func (d *describer) describeEdge(e edge) string {
	key := checker.KeyName(e.Key)
	from := d.name(e.From)
	to := d.name(e.To)
	first := d.clientName(e.From)
	second := d.clientName(e.To)
	d.cited = append(d.cited, e.Key)
	switch {
	case e.Kind == realTime && d.h.Txns[e.From].Client == "":
		return fmt.Sprintf("%s had ended before %s began", first, second)
	case e.Kind == realTime:
		return fmt.Sprintf("%s had ended at %s, before %s began at %s", first, checker.Clock(d.h.Txns[e.From].Return),
			second, checker.Clock(d.h.Txns[e.To].Invoke))
	case e.Kind == writeRead:
		return fmt.Sprintf("%s read %s, which includes the %s by %s, so %s came before %s",
			to, d.formatRead(e.Key, d.readOf(e).Saw), d.writeLabel(d.lastWrittenValue(e.From, e.Key)), from, first, second)
	case e.Kind == writeWrite:
		text := fmt.Sprintf("the %s to %s by %s came before the %s by %s",
			d.writeLabel(d.lastWrittenValue(e.From, e.Key)), key, from, d.writeLabel(d.lastWrittenValue(e.To, e.Key)),
			to)
		return text + d.describeOrderEvidence(e)
	}

	// The remaining kind is an anti-dependency.
	lacks := "without"
	if !d.h.Lists {
		lacks = "which predates"
	}
	return fmt.Sprintf("%s read %s, %s the %s by %s, so %s came before %s",
		from, d.formatRead(e.Key, d.readOf(e).Saw), lacks, d.writeLabel(d.lastWrittenValue(e.To, e.Key)), to,
		first, second)
}

// describeOrderEvidence returns a clause with the read that shows the order of the writes of a ww
// edge, or "" if their order follows from the other edges.
func (d *describer) describeOrderEvidence(e edge) string {
	if !d.h.Lists {
		if reader, _ := d.findRead(e.Key, d.lastWrittenValue(e.To, e.Key)); reader >= 0 {
			return ", whose value was read by " + d.name(reader)
		}
		return ""
	}
	// An append that was never read follows all that were.
	for _, writer := range []int{e.To, e.From} {
		if reader, read := d.findRead(e.Key, d.firstWrittenValue(writer, e.Key)); reader >= 0 {
			return ", since " + d.name(reader) + " read " + d.formatRead(e.Key, read.Saw)
		}
	}
	return ""
}

// findRead returns a committed transaction that has read a value in a key, and that read. It
// prefers a short result, and then a transaction that has been mentioned. reader is -1 if there is
// none.
func (d *describer) findRead(key, value string) (reader int, read Op) {
	reader = -1
	for t := range d.h.Txns {
		for _, o := range d.h.Txns[t].Ops {
			if !d.committed[t] || !o.Known || o.Key != key || (reader >= 0 && len(o.Saw) > len(read.Saw)) {
				continue
			}
			isBetter := reader < 0 || len(o.Saw) < len(read.Saw) || slices.Contains(d.named, t)
			if isBetter && slices.Contains(o.Saw, value) {
				reader, read = t, o
			}
		}
	}
	return reader, read
}

// describePath describes a path. last is the separator before the final edge.
func (d *describer) describePath(path []edge, last string) string {
	parts := xslices.Map(path, d.describeEdge)
	if n := len(parts) - 1; n > 0 {
		return strings.Join(parts[:n], "; ") + last + parts[n]
	}
	return strings.Join(parts, "")
}

// describeAnomaly describes a classified cycle, ending with the edge that best shows the
// contradiction: a real-time edge, or else an anti-dependency.
func (d *describer) describeAnomaly(a *anomaly) string {
	if e := a.Cycle[0]; d.replaceOneVersion(a) {
		from := d.name(e.From)
		to := d.name(e.To)
		read, _ := d.readBeforeWrite(e.From, e.Key)
		version := d.formatRead(e.Key, read.Saw)
		return fmt.Sprintf(
			"%s read %s and then wrote %s, %s read %s and then wrote %s: neither observed the other's write",
			from, version, d.lastWrittenValue(e.From, e.Key), to, version, d.lastWrittenValue(e.To, e.Key))
	}
	i := slices.IndexFunc(a.Cycle, func(e edge) bool { return e.Kind == realTime })
	if i < 0 {
		i = slices.IndexFunc(a.Cycle, func(e edge) bool { return e.Kind == readWrite })
	}
	// Rotate the cycle so that edge i comes last. If there is no such edge, i is -1 and the order
	// is unchanged.
	return d.describePath(slices.Concat(a.Cycle[i+1:], a.Cycle[:i+1]), "; but ")
}

// replaceOneVersion reports whether a is a lost update whose transactions have both read the same
// version before they wrote. Their operations alone then show it.
func (an *analysis) replaceOneVersion(a *anomaly) bool {
	e := a.Cycle[0]
	first, firstHasRead := an.readBeforeWrite(e.From, e.Key)
	second, secondHasRead := an.readBeforeWrite(e.To, e.Key)
	return a.Name == lostUpdate && firstHasRead && secondHasRead && slices.Equal(first.Saw, second.Saw)
}

// readBeforeWrite returns the first access of transaction t to a key, and whether it is a read with a
// known result.
func (an *analysis) readBeforeWrite(t int, key string) (_ Op, isRead bool) {
	o := xslices.Find(an.h.Txns[t].Ops, func(o Op) bool { return o.Key == key })
	return o, o.Kind == Read && o.Known
}

// briefLabels returns a function that names each of the transactions by its client, and if
// necessary by its time.
func (an *analysis) briefLabels(txns []int) func(txn int) string {
	return func(t int) string {
		x := &an.h.Txns[t]
		others := xslices.Filter(txns, func(other int) bool {
			return other != t && an.h.Txns[other].Client == x.Client
		})
		switch {
		case x.Client == "" || len(others) > 1:
			return "the transaction at " + checker.Clock(x.Invoke)
		case len(others) == 0:
			return an.clientName(t)
		case x.Invoke < an.h.Txns[others[0]].Invoke:
			return an.clientName(t) + "'s earlier transaction"
		}
		return an.clientName(t) + "'s later transaction"
	}
}

// briefEdgesMax is the longest cycle whose edges a headline lists.
const briefEdgesMax = 3

// summarizeCycle describes a cycle for a headline.
func (an *analysis) summarizeCycle(cycle []edge) string {
	text := fmt.Sprintf("no order of %d transactions explains their results", len(cycle))
	if len(cycle) > briefEdgesMax {
		return text
	}
	label := an.briefLabels(xslices.Map(cycle, func(e edge) int { return e.From }))
	clauses := xslices.Map(cycle, func(e edge) string {
		writeBy := func(t int) string {
			write := an.writeLabel(an.lastWrittenValue(t, e.Key))
			return fmt.Sprintf("the %s to %s by %s", write, checker.KeyName(e.Key), label(t))
		}
		switch e.Kind {
		case realTime:
			return fmt.Sprintf("%s had ended before %s began", label(e.From), label(e.To))
		case writeRead:
			return fmt.Sprintf("%s saw %s", label(e.To), writeBy(e.From))
		case writeWrite:
			return fmt.Sprintf("%s wrote %s after %s did", label(e.To), checker.KeyName(e.Key), label(e.From))
		}
		return fmt.Sprintf("%s did not see %s", label(e.From), writeBy(e.To))
	})
	last := len(clauses) - 1
	return fmt.Sprintf("%s, since %s, but %s", text, strings.Join(clauses[:last], " and "), clauses[last])
}

// describeVersions explains why the version of a register that transaction older wrote precedes the
// one that transaction newer wrote, given the path between them.
func (d *describer) describeVersions(key, older, newer int32, path []edge) string {
	return fmt.Sprintf("; and %s is newer than %s, since %s",
		d.lastWrittenValue(int(newer), d.keys[key]), d.lastWrittenValue(int(older), d.keys[key]),
		d.describePath(path, "; and "))
}

// describeConflict describes two writers of one key, neither of which can have committed first.
func (d *describer) describeConflict(p *proof) string {
	c := p.conflict
	a, b := int(p.txnOf(c.second.from)), int(p.txnOf(c.second.to))
	both := fmt.Sprintf("%s and %s both wrote %s, so one must have ended before the other took its snapshot",
		d.name(a), d.name(b), checker.KeyName(d.keys[c.second.key]))
	notA := d.describePath(d.edges(p.graph, c.secondPath), "; and ")
	notB := d.describePath(d.edges(p.graph, c.firstPath), "; and ")
	return fmt.Sprintf("%s. The first cannot be %s, since %s; nor can it be %s, since %s",
		both, d.clientName(a), notA, d.clientName(b), notB)
}

// readOf returns the read behind a wr or an rw edge. A transaction whose reads are not repeatable has
// several, of which only some observe or miss the other transaction's write.
func (an *analysis) readOf(e edge) Op {
	reader, writer := e.From, e.To
	if e.Kind == writeRead {
		reader, writer = e.To, e.From
	}
	written := an.lastWrittenValue(writer, e.Key)
	reads := xslices.Filter(an.h.Txns[reader].Ops, func(o Op) bool {
		return o.Kind == Read && o.Known && o.Key == e.Key && slices.Contains(o.Saw, written) == (e.Kind == writeRead)
	})
	if len(reads) == 0 {
		panic(fmt.Sprintf("no read for the edge %+v", e))
	}
	return slices.MinFunc(reads, func(a, b Op) int { return len(a.Saw) - len(b.Saw) })
}

// firstWrittenValue returns the first value that a transaction wrote to a key.
func (an *analysis) firstWrittenValue(t int, key string) string {
	return xslices.Find(an.h.Txns[t].Ops, func(o Op) bool { return o.Kind != Read && o.Key == key }).Value
}

// lastWrittenValue returns the last value that a transaction wrote to a key.
func (an *analysis) lastWrittenValue(t int, key string) (value string) {
	for i := range an.h.Txns[t].Ops {
		if o := &an.h.Txns[t].Ops[i]; o.Kind != Read && o.Key == key {
			value = o.Value
		}
	}
	return value
}

// clientName returns the name of a transaction's client. A name that is a bare number gets the
// prefix "c".
func (an *analysis) clientName(t int) string {
	name := an.h.Txns[t].Client
	if _, err := strconv.Atoi(name); err == nil {
		return "c" + name
	}
	return name
}

// txnLabel identifies a transaction by its client and its interval. If the outcome is unknown but
// the transaction counts as committed, the label also names the client that observed it.
func (an *analysis) txnLabel(t int) string {
	x := &an.h.Txns[t]
	end := ", " + checker.Clock(x.Return) + "]"
	if x.Return == checker.Never {
		end = ", open)"
	}
	text := an.clientName(t) + " at [" + checker.Clock(x.Invoke) + end
	if x.Outcome == checker.Unknown && an.committed[t] {
		reader, _ := an.witness(t)
		text += " (outcome unknown, but " + an.clientName(reader) + " observed its write)"
	}
	return text
}

// elementsShown is the maximum number of list elements in a message. The last ones are shown.
const elementsShown = 6

// formatRead formats the result of a read: "x = [1 2]", "x = 7", "x absent".
func (an *analysis) formatRead(key string, saw []string) string {
	key = checker.KeyName(key)
	n := len(saw) - elementsShown
	switch {
	case !an.h.Lists && len(saw) == 0:
		return key + " absent"
	case !an.h.Lists:
		return key + " = " + saw[0]
	case n > 0:
		return fmt.Sprintf("%s = [%d more, %s]", key, n, strings.Join(saw[n:], " "))
	}
	return key + " = [" + strings.Join(saw, " ") + "]"
}

// writeLabel returns "append of" or "write of", followed by the value.
func (an *analysis) writeLabel(value string) string {
	if an.h.Lists {
		return "append of " + value
	}
	return "write of " + value
}

// addOlder appends to the anomaly's message an explanation of why the version that was read is
// older than the write that was missed.
//
// It applies only to registers, and requires that p.missed is set.
func (d *describer) addOlder(a *anomaly, p *proof) {
	for _, u := range d.usesBy(p.missed.from) {
		if u.key == p.missed.key && u.readVersion > 0 {
			older := d.edges(p.graph, p.path(u.readVersion-1, p.missed.to))
			a.Message += d.describeVersions(u.key, u.readVersion-1, p.missed.to, older)
		}
	}
}
