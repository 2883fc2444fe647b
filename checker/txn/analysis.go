package txn

import (
	"fmt"

	"ordeal/checker"
)

// use is the externally visible access of one transaction to one key.
type use struct {
	txn, key int32
	// saw is the version that the transaction read. For a list, it is the number of versions before
	// the read. For a register, it is 1 plus the writer, or 0 for absent. It is none if the
	// transaction did not read the key, or read only its own write.
	saw int32
	// wrote reports that the transaction wrote a version whose position is unknown: any write of a
	// register, or an append that was never read.
	wrote bool
	// again marks a repeated read that observed a different version. Only read committed allows it.
	again bool
}

// version is the state of a list after one transaction. Its elements end at index end.
type version struct{ txn, end int32 }

// list holds the inferred version order of one key.
type list struct {
	// longest is the result of the longest read, and reader is its transaction.
	longest []string
	reader  int32
	// order holds the writes of the elements, in list order.
	order    []int32
	versions []version
	// at maps each index of order to its version.
	at []int32
}

// analysis holds the state of one check.
type analysis struct {
	*packed
	// counts marks the committed transactions: those that were acknowledged, and those that a
	// committed transaction observed.
	counts []bool
	// seenBy is, for each committed transaction of unknown outcome, the index in ops of the first
	// read that observed it.
	seenBy []int32
	lists  []list
	// off marks the keys that are excluded from further checks, because they have an anomaly or
	// repeated values.
	off []bool
	// uses is sorted by transaction. The uses of transaction t are uses[usesOf[t]:usesOf[t+1]].
	uses   []use
	usesOf []int32
	found  []anomaly
	// internal reports that read committed allows every anomaly in found.
	internal bool
	// rewrites is Options.Rewrites.
	rewrites bool
	// ambiguousKeys counts the keys that cannot be checked, and ambiguityReason is the reason for
	// the first of them.
	doubts  int
	doubted string
	// touches holds the last transaction that accessed each key.
	touches []touch
	// begins and ends cache the results of byTime.
	begins, ends []int32
	// newer holds the write orders inferred from visibility, which apply to causal consistency and
	// all levels with session order. visibilityProof is the graph that they were inferred from.
	// Both are used only for registers.
	newer []inferred
	sight *proof
	// required is the required level, and limit bounds the steps of the search for it.
	required Level
	limit    int
	// writesOnly is the argument of analyze.
	writesOnly bool
}

func newAnalysis(h *History) *analysis { return analyze(pack(h), false) }

// analyze finds the versions of each key and their uses. With writesOnly, reads of lists only
// establish the order of the elements.
func analyze(p *packed, writesOnly bool) *analysis {
	j := &analysis{packed: p, counts: make([]bool, len(p.h.Txns)), internal: true, writesOnly: writesOnly}
	j.off = make([]bool, len(j.keys))
	j.touches = make([]touch, len(j.keys))
	if p.h.Lists {
		j.lists = make([]list, len(j.keys))
		j.work(j.extend)
		for k := range j.lists {
			if !j.off[k] {
				j.cut(int32(k))
			}
		}
		j.collect(j.listUses)
	} else {
		j.replaced()
		j.work(j.trace)
		j.collect(j.registerUses)
	}
	return j
}

// work determines the committed transactions. It calls visitRead for each known read of a committed
// transaction, which must call see for each writer that the read observed.
func (j *analysis) work(look func(t int32, i int, see func(int32))) {
	queue := make([]int32, 0, len(j.counts))
	j.seenBy = make([]int32, len(j.counts))
	by := none
	see := func(w int32) {
		if !j.counts[w] {
			j.counts[w], j.seenBy[w] = true, by
			queue = append(queue, w)
		}
	}
	for t := range j.counts {
		if j.h.Txns[t].Outcome == checker.Ok {
			see(int32(t))
		}
	}
	for n := 0; n < len(queue); n++ {
		t := queue[n]
		for i, o := range j.of(t) {
			if o.write == none && !j.off[o.key] && j.h.Txns[t].Ops[i].Known {
				by = j.first[t] + int32(i)
				look(t, i, see)
			}
		}
	}
}

// collect finds the uses of all committed transactions.
func (j *analysis) collect(of func(t int32)) {
	j.uses = make([]use, 0, len(j.ops))
	j.usesOf = make([]int32, 0, len(j.counts)+1)
	for t, counts := range j.counts {
		j.usesOf = append(j.usesOf, int32(len(j.uses)))
		if counts {
			of(int32(t))
		}
	}
	j.usesOf = append(j.usesOf, int32(len(j.uses)))
}

// touch tracks the accesses of the current transaction to one key.
type touch struct {
	txn int32
	// use is the 1-based index of the transaction's first use, writeCount is the number of its
	// writes, and last is the latest of them.
	use, made, last int32
}

// touchOf returns t's accesses to a key so far, creating a use for the first one.
func (j *analysis) touchOf(t, key int32) *touch {
	c := &j.touches[key]
	if c.use == 0 || c.txn != t {
		j.uses = append(j.uses, use{txn: t, key: key, saw: none})
		*c = touch{txn: t, use: int32(len(j.uses)), last: none}
	}
	return c
}

// saw records the version of a key that t read, excluding its own writes. missing reports that the
// read lacked t's own write, which has already been reported.
func (j *analysis) saw(t int32, i int, c *touch, version int32, missing bool) {
	u := &j.uses[c.use-1]
	switch {
	case !missing && u.saw == none:
		u.saw = version
		return
	case !missing && u.saw == version:
		return
	case !missing:
		j.reportRead(defect{kind: unrepeatableRead, txn: t, op: i, other: t})
	}
	j.uses = append(j.uses, use{txn: t, key: u.key, saw: version, again: true})
}

// doubt excludes a key from the check, because the writer of an observed value is ambiguous.
func (j *analysis) doubt(key int32, value string) {
	j.off[key] = true
	j.doubts++
	if j.doubts == 1 {
		j.doubted = fmt.Sprintf("%s was written to %s more than once, so the writer of a read is ambiguous",
			value, checker.KeyName(j.keys[key]))
	}
}
