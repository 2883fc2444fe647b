package txn

import (
	"fmt"

	"ordeal/checker"
)

// The analysis reduces a history to what the dependency graphs need: which transactions committed,
// and which version of each key each of them read or wrote. It runs once, and all levels share its
// result. On the way it reports the anomalies that a single read reveals, such as a read of an
// aborted write. Most of these exclude their key from the graphs, since its versions have no
// meaningful order.

// use is the externally visible access of one transaction to one key.
type use struct {
	txn int32
	key int32
	// readVersion is the version that the transaction read. For a list, it is the number of
	// versions that precede the read. For a register, it is the index of the writing transaction
	// plus 1, or 0 if the key was absent. It is none if the transaction did not read the key, or
	// read only its own write.
	readVersion int32
	// wrote reports that the transaction wrote a version whose position is unknown: any write of a
	// register, or an append that was never read.
	wrote bool
}

// version is the state of a list after one transaction. Its elements end at index end.
type version struct {
	txn int32
	end int32
}

// list holds the inferred version order of one key.
type list struct {
	// longest is the result of the longest read.
	longest []string
	// reader is the transaction of that read.
	reader int32
	// order holds the writes of the elements, in list order.
	order []int32
	// versions divides order by the transactions that appended.
	versions []version
	// versionAt maps each index of order to its version.
	versionAt []int32
}

// analysis holds the state of one check.
type analysis struct {
	*packed
	// committed marks the committed transactions: those that were acknowledged, and those that a
	// committed transaction observed.
	committed []bool
	// seenBy is, for each committed transaction of unknown outcome, the index in ops of the first
	// read that observed it.
	seenBy []int32
	// lists is indexed by key. It is nil for a history of registers.
	lists []list
	// excluded marks the keys that are excluded from further checks, because they have an anomaly
	// or repeated values.
	excluded []bool
	// uses is sorted by transaction.
	uses []use
	// usesOf delimits them: the uses of transaction t are uses[usesOf[t]:usesOf[t+1]].
	usesOf []int32
	// found holds the anomalies so far, at most sameNameMax of each name.
	found []anomaly
	// onlyInternal reports that read committed allows every anomaly in found.
	onlyInternal bool
	// rewrites is Options.Rewrites.
	rewrites bool
	// ambiguousKeys counts the keys that cannot be checked.
	ambiguousKeys int
	// ambiguityReason is the reason for the first of them.
	ambiguityReason string
	// accesses holds the last transaction that accessed each key.
	accesses []keyAccess
	// begins caches the first result of byTime.
	begins []int32
	// ends caches the second result of byTime.
	ends []int32
	// newer holds the write orders inferred from visibility, which apply to causal consistency and
	// all levels with session order. It is used only for registers.
	newer []inferredEdge
	// visibilityProof is the graph that newer was inferred from.
	visibilityProof *proof
	// required is the required level.
	required Level
	// limit bounds the steps of the search for that level.
	limit int
	// writesOnly is the argument of analyze.
	writesOnly bool
}

// newAnalysis returns the complete analysis of h.
func newAnalysis(h *History) *analysis { return analyze(pack(h), false /* writesOnly */) }

// analyze finds the versions of each key and their uses. With writesOnly, reads of lists only
// establish the order of the elements.
func analyze(p *packed, writesOnly bool) *analysis {
	an := &analysis{packed: p, committed: make([]bool, len(p.h.Txns)), onlyInternal: true, writesOnly: writesOnly}
	an.excluded = make([]bool, len(an.keys))
	an.accesses = make([]keyAccess, len(an.keys))
	if p.h.Lists {
		an.lists = make([]list, len(an.keys))
		an.markCommitted(an.extendList)
		for k := range an.lists {
			if !an.excluded[k] {
				an.splitIntoVersions(int32(k))
			}
		}
		an.collectUses(an.listRead)
	} else {
		an.markOverwritten()
		an.markCommitted(an.traceRegisterRead)
		an.collectUses(an.registerRead)
	}
	return an
}

// markCommitted determines which transactions committed. It calls visitRead for each read with a
// known result in a committed transaction. visitRead must call its callback argument for each
// transaction whose write the read observed.
func (an *analysis) markCommitted(visitRead func(t int32, i int, see func(int32))) {
	queue := make([]int32, 0, len(an.committed))
	an.seenBy = make([]int32, len(an.committed))
	reader := none // the index in an.ops of the read that is being visited
	see := func(w int32) {
		if !an.committed[w] {
			an.committed[w] = true
			an.seenBy[w] = reader
			queue = append(queue, w)
		}
	}

	for t := range an.committed {
		if an.h.Txns[t].Outcome == checker.Ok {
			see(int32(t))
		}
	}

	// The queue grows during the loop: a transaction that was observed has committed, so its own
	// reads count too.
	for n := 0; n < len(queue); n++ {
		t := queue[n]
		for i, o := range an.txnOps(t) {
			if o.write == none && !an.excluded[o.key] && an.h.Txns[t].Ops[i].Known {
				reader = an.first[t] + int32(i)
				visitRead(t, i, see)
			}
		}
	}
}

// collectUses finds the uses of all committed transactions. It calls read for each read with a
// known result, which is operation i of transaction t.
func (an *analysis) collectUses(read func(t int32, i int, c *keyAccess)) {
	an.uses = make([]use, 0, len(an.ops))
	an.usesOf = make([]int32, len(an.committed)+1)
	for t := range int32(len(an.committed)) {
		for i, o := range an.txnOps(t) {
			switch {
			case !an.committed[t] || an.excluded[o.key]:
			case o.write != none:
				c := an.trackAccess(t, o.key)
				c.writeCount++
				c.last = o.write
				an.uses[c.use-1].wrote = !an.h.Lists || an.writes[o.write].at == 0
			case an.h.Txns[t].Ops[i].Known && !an.writesOnly:
				c := an.trackAccess(t, o.key)
				read(t, i, c)
			}
		}
		an.usesOf[t+1] = int32(len(an.uses))
	}
}

// usesBy returns the uses of transaction t.
func (an *analysis) usesBy(t int32) []use { return an.uses[an.usesOf[t]:an.usesOf[t+1]] }

// keyAccess tracks the accesses of the current transaction to one key.
type keyAccess struct {
	txn int32
	// use is the 1-based index in analysis.uses of the transaction's first use of the key.
	use int32
	// writeCount is the number of the transaction's writes to the key.
	writeCount int32
	// last is the most recent of those writes, or none.
	last int32
}

// trackAccess returns t's accesses to a key so far, creating a use for the first one.
func (an *analysis) trackAccess(t, key int32) *keyAccess {
	c := &an.accesses[key]
	if c.use == 0 || c.txn != t {
		an.uses = append(an.uses, use{txn: t, key: key, readVersion: none})
		*c = keyAccess{txn: t, use: int32(len(an.uses)), last: none}
	}
	return c
}

// recordRead records which version of a key transaction t read, not counting t's own writes.
// missing is set if the read failed to observe a write of t itself; the caller has already reported
// that anomaly.
func (an *analysis) recordRead(t int32, i int, c *keyAccess, version int32, missing bool) {
	u := &an.uses[c.use-1]
	switch {
	case !missing && u.readVersion == none:
		u.readVersion = version
		return
	case !missing && u.readVersion == version:
		return
	case !missing:
		an.reportRead(defect{kind: unrepeatableRead, txn: t, op: i, other: t})
	}
	// A read of another version gets a use of its own, so that it still constrains the levels that
	// allow this anomaly.
	an.uses = append(an.uses, use{txn: t, key: u.key, readVersion: version})
}

// excludeAmbiguousKey excludes a key from the check, because the writer of an observed value is
// ambiguous.
func (an *analysis) excludeAmbiguousKey(key int32, value string) {
	an.excluded[key] = true
	an.ambiguousKeys++
	if an.ambiguousKeys == 1 {
		an.ambiguityReason = fmt.Sprintf("%s was written to %s more than once, so the writer of a read is ambiguous",
			value, checker.KeyName(an.keys[key]))
	}
}
