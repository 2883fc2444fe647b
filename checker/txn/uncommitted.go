package txn

import (
	"slices"

	"ordeal/checker"
)

// checkReadUncommitted decides read uncommitted, Adya's PL-1: the writes of committed transactions
// have no cycle (G0). It checks read committed on a copy of the history that keeps only the reads,
// or the parts of reads, that reveal the order of those writes or a value that was never written.
//
// It adds the anomalies that it finds to an.found, and never returns unknown.
func (an *analysis) checkReadUncommitted() decision {
	// keepWriteOrder edits the operations in place, so they are cloned first.
	h := &History{Lists: an.h.Lists, Txns: slices.Clone(an.h.Txns)}
	for t := range h.Txns {
		h.Txns[t].Ops = slices.Clone(h.Txns[t].Ops)
		if h.Txns[t].Outcome == checker.Failed {
			h.Txns[t].Outcome = checker.Unknown // its writes may be read
		}
	}

	p := pack(h)
	note := ""
	for t := range h.Txns {
		for i := range h.Txns[t].Ops {
			omitted := p.keepWriteOrder(int32(t), i)
			if omitted {
				note = " (elements of uncommitted transactions are omitted)"
			}
		}
	}

	sub := analyze(p, h.Lists)
	found := slices.DeleteFunc(sub.found, func(a anomaly) bool { return a.Breaks != ReadCommitted })
	result, proof := sub.decide(ReadCommitted)
	// Without reads, the only dependencies are between writes, so any cycle is a G0.
	if result == no && len(found) == 0 {
		cycle := sub.explain(ReadCommitted, proof)
		cycle.Name = "dirty write"
		cycle.Elle = "G0"
		if !h.Lists {
			cycle.Message += "; each then overwrote the value that it had read"
		}
		cycle.Breaks = ReadUncommitted
		cycle.finish()
		found = append(found, cycle)
	}

	// These anomalies replace their counterparts at read committed, since a weaker level forbids
	// them.
	for _, a := range found {
		an.found = slices.DeleteFunc(an.found, func(b anomaly) bool {
			return b.Name == a.Name && b.Breaks == ReadCommitted
		})
		a.Breaks = ReadUncommitted
		a.Message += note
		an.found = append(an.found, a)
	}

	if len(found) > 0 {
		return no
	}
	// The copy may have keys with repeated values even if the original has none, because its failed
	// transactions count as unknown.
	if an.ambiguousKeys == 0 {
		an.ambiguousKeys = sub.ambiguousKeys
		an.ambiguityReason = sub.ambiguityReason
	}
	return yes
}

// keepWriteOrder strips operation i of transaction t, if it is a read, of everything that does not
// reveal the order of committed writes. It reports whether it removed elements from a list. A
// transaction of unknown outcome may have aborted, so it counts as uncommitted. A read of a
// register orders two writes only if the reader then overwrites the value.
func (p *packed) keepWriteOrder(t int32, i int) bool {
	o := &p.h.Txns[t].Ops[i]
	key := p.txnOps(t)[i].key
	o.Known = o.Known && p.h.Txns[t].Outcome == checker.Ok
	if !o.Known {
		return false
	}
	// writesAfter reports whether transaction t writes the key after its operation op.
	writesAfter := func(t, op int32) bool {
		return slices.ContainsFunc(p.txnOps(t)[op+1:], func(o packedOp) bool { return o.key == key && o.write != none })
	}
	n := len(o.Saw)
	o.Saw = slices.DeleteFunc(slices.Clone(o.Saw), func(value string) bool {
		id := p.find(key, value)
		if id == none {
			// Keep a value that was never written: even read uncommitted forbids it.
			return false
		}
		w := &p.writes[id]
		if !p.h.Lists && !writesAfter(t, int32(i)) {
			return true
		}
		if w.duplicate {
			// Keep an ambiguous value, so that the analysis excludes the key.
			return false
		}
		uncommitted := p.h.Txns[w.txn].Outcome != checker.Ok
		ownOrIntermediate := !p.h.Lists && (w.txn == t || writesAfter(w.txn, w.op))
		return uncommitted || ownOrIntermediate
	})
	// An empty result orders no writes, so it is treated as unknown.
	o.Known = len(o.Saw) > 0
	return p.h.Lists && len(o.Saw) < n
}
