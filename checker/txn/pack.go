package txn

import (
	"ordeal/checker"
	"ordeal/internal/xslices"
)

// none is the invalid index of a transaction, write or version.
const none int32 = -1

// write is one append to a list or write to a register.
type write struct {
	txn int32
	// op is the index of the write among the operations of its transaction.
	op int32
	// at is the 1-based position in the list once a read has observed the write, and 0 before. For
	// a register, it is 1 if the transaction overwrote the value.
	at int32
	// duplicate reports that another transaction that did not fail wrote the same value to the same
	// key, so that a read does not identify the writer.
	duplicate bool
}

// packed is a history in which keys and writes are interned as numbers.
type packed struct {
	h    *History
	keys []string
	// The operations of transaction t are ops[first[t]:first[t+1]].
	first []int32
	ops   []packedOp
	// writes is in history order.
	writes []write
	// byValue maps, for each key, a value to the index of its write.
	byValue []map[string]int32
}

// packedOp is an interned operation.
type packedOp struct {
	key int32
	// write is the index in writes, or none for a read.
	write int32
}

func pack(h *History) *packed {
	ops, writes := 0, 0
	for i := range h.Txns {
		ops += len(h.Txns[i].Ops)
		writes += xslices.Count(h.Txns[i].Ops, func(o Op) bool { return o.Kind != Read })
	}
	p := &packed{h: h, first: make([]int32, 0, len(h.Txns)+1)}
	p.ops, p.writes = make([]packedOp, 0, ops), make([]write, 0, writes)
	numbers := map[string]int32{}
	for i := range h.Txns {
		p.first = append(p.first, int32(len(p.ops)))
		for k := range h.Txns[i].Ops {
			o := &h.Txns[i].Ops[k]
			key, known := numbers[o.Key]
			if !known {
				key = int32(len(p.keys))
				numbers[o.Key] = key
				p.keys, p.byValue = append(p.keys, o.Key), append(p.byValue, map[string]int32{})
			}
			id := none
			if o.Kind != Read {
				id = int32(len(p.writes))
				p.writes = append(p.writes, write{txn: int32(i), op: int32(k)})
				p.indexWrite(id, key, o.Value)
			}
			p.ops = append(p.ops, packedOp{key, id})
		}
	}
	p.first = append(p.first, int32(len(p.ops)))
	return p
}

// txnOps returns the operations of a transaction.
func (p *packed) txnOps(t int32) []packedOp { return p.ops[p.first[t]:p.first[t+1]] }

// source returns the operation in the history for a write.
func (p *packed) source(id int32) *Op {
	w := &p.writes[id]
	return &p.h.Txns[w.txn].Ops[w.op]
}

func (p *packed) failed(t int32) bool { return p.h.Txns[t].Outcome == checker.Failed }

// indexWrite adds a write to byValue. Among writes of the same value, one that did not fail takes
// precedence, since a failed write cannot be the source of a read.
func (p *packed) indexWrite(id, key int32, value string) {
	switch other := p.find(key, value); {
	case other != none && p.failed(p.writes[id].txn):
	case other != none && !p.failed(p.writes[other].txn):
		p.writes[other].duplicate = true
	default:
		p.byValue[key][value] = id
	}
}

// find returns the write of a value to a key, or none.
func (p *packed) find(key int32, value string) int32 {
	if id, written := p.byValue[key][value]; written {
		return id
	}
	return none
}
