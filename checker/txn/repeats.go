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
// repeated values.
func (an *analysis) checkRepeatedValues(decisions *[levels]decision) {
	for l, a := range decisions {
		if a == yes {
			decisions[l] = unknown // the level holds only for the checked keys
		}
	}
	strongest := [...]Level{StrictSerializable, Serializable}
	for _, l := range strongest {
		if decisions[l] != unknown || l == Serializable && an.required == StrictSerializable || an.h.Untimed && l.requiresRealTime() {
			continue
		}
		a, at := an.searchSerialOrder(l.requiresRealTime())
		if decisions[l] = a; a == no {
			an.report(none, anomaly{Name: "no order", Breaks: l, Txns: []int{at}, Keys: an.keysOf(at),
				Message: fmt.Sprintf("no serial order of the transactions is consistent with the reads of %s", an.txnLabel(at))})
		}
		if a != yes {
			continue
		}
		for o := range levels {
			if l.Implies(o) {
				decisions[o] = yes
			}
		}
		if decisions[an.required] == yes {
			an.ambiguousKeys = 0
		}
		return
	}
}

func (an *analysis) keysOf(t int) []string {
	var keys []string
	for _, o := range an.h.Txns[t].Ops {
		keys = append(keys, o.Key)
	}
	return keys
}

// searchSerialOrder searches for a serial order, which must respect real time if inTime is set. If there is
// none, at is the transaction at whose return the search failed.
func (an *analysis) searchSerialOrder(inTime bool) (a decision, at int) {
	p := serialModel{analysis: an, values: map[string]uint32{}, lists: map[uint64]uint32{}, ids: map[string]uint64{}}
	search := frontier.Search[uint64]{Start: p.internState(make([]byte, 4*len(an.keys)))}
	var txns []int32
	for t, txn := range an.h.Txns {
		span := frontier.Span{Call: txn.Invoke, Ret: txn.Return}
		if !inTime {
			span.Call = checker.Beginning
		}
		if txn.Outcome != checker.Ok {
			span.Mode = frontier.Optional
		}
		if txn.Outcome != checker.Failed {
			search.Spans, txns = append(search.Spans, span), append(txns, int32(t))
		}
	}
	search.Step = func(state uint64, i int32) (uint64, bool) { return p.step(state, txns[i]) }
	switch result, i := search.Run(frontier.DefaultLimits); result {
	case frontier.NotLinearizable:
		return no, int(txns[i])
	case frontier.TooWide:
		return unknown, 0
	}
	return yes, 0
}

// serialModel interns the states of the whole store. A state holds the ID of each key's value or list.
type serialModel struct {
	*analysis
	values map[string]uint32
	lists  map[uint64]uint32
	ids    map[string]uint64
	states [][]byte
}

func (p *serialModel) internState(state []byte) uint64 {
	id, known := p.ids[string(state)]
	if !known {
		id = uint64(len(p.states))
		p.ids[string(state)] = id
		p.states = append(p.states, state)
	}
	return id
}

// applyWrite returns the ID of a key's content after a write or append of value.
func (p *serialModel) applyWrite(held uint32, value string) uint32 {
	v, known := p.values[value]
	if !known {
		v = uint32(len(p.values) + 1)
		p.values[value] = v
	}
	if !p.h.Lists {
		return v
	}
	list := uint64(held)<<32 | uint64(v)
	if _, known := p.lists[list]; !known {
		p.lists[list] = uint32(len(p.lists) + 1)
	}
	return p.lists[list]
}

// step executes a transaction atomically. It returns false if a read has a different result.
func (p *serialModel) step(state uint64, t int32) (uint64, bool) {
	now := slices.Clone(p.states[state])
	for i, o := range p.txnOps(t) {
		op, held := &p.h.Txns[t].Ops[i], now[4*o.key:]
		was := binary.LittleEndian.Uint32(held)
		switch {
		case op.Kind != Read:
			binary.LittleEndian.PutUint32(held, p.applyWrite(was, op.Value))
		case op.Known:
			saw := uint32(0)
			for _, value := range op.Saw {
				saw = p.applyWrite(saw, value)
			}
			if saw != was {
				return state, false
			}
		}
	}
	return p.internState(now), true
}
