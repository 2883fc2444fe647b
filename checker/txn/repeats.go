package txn

import (
	"encoding/binary"
	"fmt"
	"slices"

	"ordeal/checker"
	"ordeal/checker/internal/frontier"
)

// If values repeat, a read does not identify its writer. The transactions are then checked as
// operations on a single sequential object. This decides serializability if few transactions
// overlap.

// checkRepeatedValues decides the isolation levels that are still undecided because some keys have
// repeated values. It updates decisions in place. A violation on the other keys stands, but a level
// that held there is restored only if a serial order of the whole history implies it.
func (an *analysis) checkRepeatedValues(decisions *decisions) {
	for l, result := range decisions {
		if result == yes {
			decisions[l] = unknown // the level holds only for the checked keys
		}
	}

	for _, l := range []Level{StrictSerializable, Serializable} {
		// Serializability cannot change the verdict if the strict level is required.
		irrelevant := l == Serializable && an.required == StrictSerializable
		if decisions[l] != unknown || irrelevant || !an.h.allows(l) {
			continue
		}
		result, stuck := an.searchSerialOrder(l.RealTime())
		switch result {
		case no:
			decisions[l] = no
			an.report(none, anomaly{
				Name:   "no order",
				Breaks: l,
				Txns:   an.predecessors(stuck, l.RealTime()),
				Keys:   slices.Clone(an.keys),
				Message: fmt.Sprintf("no serial order of the transactions is consistent with the reads of %s",
					an.txnLabel(stuck)),
			})
		case yes:
			decisions.settle(l, yes)
			// The search covered all keys, so none remains unchecked for the required level.
			if decisions[an.required] == yes {
				an.ambiguousKeys = 0
			}
			return
		}
	}
}

// predecessors returns transaction t and those that may precede it in a serial order, which must
// respect real time if realTime is set.
func (an *analysis) predecessors(t int, realTime bool) (txns []int) {
	for other, txn := range an.h.Txns {
		if txn.Outcome != checker.Failed && (!realTime || txn.Invoke <= an.h.Txns[t].Return) {
			txns = append(txns, other)
		}
	}
	return txns
}

// searchSerialOrder searches for a serial order, which must respect real time if realTime is set.
// If there is none, stuck is the transaction at whose return the search failed.
//
// The result is unknown if the search exceeds frontier.DefaultLimits.
func (an *analysis) searchSerialOrder(realTime bool) (_ decision, stuck int) {
	p := serialModel{analysis: an, ids: map[content]uint32{}}
	search := frontier.Search[string]{Start: string(make([]byte, contentIDSize*len(an.keys)))}
	// txns maps the index of a span to its transaction. Failed transactions have no span.
	var txns []int32
	for t, txn := range an.h.Txns {
		span := frontier.Span{Call: txn.Invoke, Ret: txn.Return}
		// Without real time, every transaction may begin at the start of the history.
		if !realTime {
			span.Call = checker.Beginning
		}
		if txn.Outcome != checker.Ok {
			span.Mode = frontier.Optional
		}
		if txn.Outcome != checker.Failed {
			search.Spans = append(search.Spans, span)
			txns = append(txns, int32(t))
		}
	}

	search.Step = func(state string, i int32) (string, bool) { return p.step(state, txns[i]) }
	result, i := search.Run(frontier.DefaultLimits)
	switch result {
	case frontier.NotLinearizable:
		return no, int(txns[i])
	case frontier.TooWide:
		return unknown, 0
	}
	return yes, 0
}

// contentIDSize is the size of the ID of a content in a state, in bytes.
const contentIDSize = 4

// serialModel is the model of the whole store. A state has the ID of the content of each key, or 0
// if the key is absent.
type serialModel struct {
	*analysis
	// ids numbers each distinct content from 1, so that equal lists have equal IDs.
	ids map[content]uint32
}

// content is the last value written to a key and, for a list, the ID of the content before it.
type content struct {
	before uint32
	value  string
}

// applyWrite returns the ID of a key's content after a write or append of value. previous is the ID
// before the write. A write to a register ignores it.
func (p *serialModel) applyWrite(previous uint32, value string) uint32 {
	c := content{value: value}
	if p.h.Lists {
		c.before = previous
	}
	if p.ids[c] == 0 {
		p.ids[c] = uint32(len(p.ids) + 1)
	}
	return p.ids[c]
}

// step executes a transaction atomically. It returns false if a read has a different result.
//
// A state is a string so that the search can compare and hash it.
func (p *serialModel) step(state string, t int32) (string, bool) {
	next := []byte(state)
	for i, indexed := range p.txnOps(t) {
		op := &p.h.Txns[t].Ops[i]
		slot := next[contentIDSize*indexed.key:]
		previous := binary.LittleEndian.Uint32(slot)
		switch {
		case op.Kind != Read:
			written := p.applyWrite(previous, op.Value)
			binary.LittleEndian.PutUint32(slot, written)
		case op.Known:
			// Build the result from an absent key, so that comparing two IDs compares two lists.
			saw := uint32(0)
			for _, value := range op.Saw {
				saw = p.applyWrite(saw, value)
			}
			if saw != previous {
				return state, false
			}
		}
	}
	return string(next), true
}
