package txn

import (
	"math/bits"

	"github.com/cespare/xxhash/v2"

	"ordeal/checker"
)

// none is the invalid index of a transaction, write or version.
const none int32 = -1

// write is one append to a list or write to a register.
type write struct {
	txn int32
	// op is the index of the write among the operations of its transaction.
	op int32
	// at is the 1-based position in the list once a read has observed the write, and 0 before.
	at int32
	// overwritten reports that the transaction wrote the register again.
	overwritten bool
	// duplicate reports that another transaction that did not fail wrote the same value to the same
	// key, so that a read does not identify the writer.
	duplicate bool
}

// packed is a history in which keys and writes are interned as numbers.
type packed struct {
	h *History
	// keys maps the number of a key to its name.
	keys []string
	// ops holds the operations of all transactions, in history order.
	ops []packedOp
	// first delimits them: the operations of transaction t are ops[first[t]:first[t+1]].
	first []int32
	// writes is in history order.
	writes []write
	// slots is a hash table of writes by key and value. Each entry has 32 bits of the hash,
	// followed by the 1-based index of the write. 0 marks a free slot.
	slots []uint64
}

// packedOp is an interned operation.
type packedOp struct {
	key int32
	// write is the index in writes, or none for a read.
	write int32
}

// pack numbers the keys and the writes of h in order of appearance. It counts them first, so that
// the slices and the hash table never have to grow.
func pack(h *History) *packed {
	ops := 0
	writes := 0
	for i := range h.Txns {
		ops += len(h.Txns[i].Ops)
		for k := range h.Txns[i].Ops {
			if h.Txns[i].Ops[k].Kind != Read {
				writes++
			}
		}
	}

	p := &packed{h: h, first: make([]int32, 0, len(h.Txns)+1)}
	p.ops = make([]packedOp, 0, ops)
	p.writes = make([]write, 0, writes)
	// The size of the table is a power of two, and leaves at least a third of the slots free.
	const spareSlots = 8
	p.slots = make([]uint64, 1<<bits.Len(uint(writes+writes/2+spareSlots)))

	numbers := map[string]int32{}
	for i := range h.Txns {
		p.first = append(p.first, int32(len(p.ops)))
		for k := range h.Txns[i].Ops {
			o := &h.Txns[i].Ops[k]
			key, known := numbers[o.Key]
			if !known {
				key = int32(len(p.keys))
				numbers[o.Key] = key
				p.keys = append(p.keys, o.Key)
			}
			id := none
			if o.Kind != Read {
				id = int32(len(p.writes))
				p.writes = append(p.writes, write{txn: int32(i), op: int32(k)})
			}
			p.ops = append(p.ops, packedOp{key: key, write: id})
			if id != none {
				p.indexWrite(id, key, o.Value)
			}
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

// failed reports whether transaction t certainly had no effect.
func (p *packed) failed(t int32) bool { return p.h.Txns[t].Outcome == checker.Failed }

// fibonacciMultiplier is 2^64 divided by the golden ratio. Multiplying by it carries the low bits
// of a number into the high ones.
const fibonacciMultiplier = 0x9e3779b97f4a7c15

// hash mixes the hash of a value with the number of its key. The upper half of the result selects a
// slot, and the lower half is stored in it.
func hash(key int32, value string) uint64 {
	return (xxhash.Sum64String(value) ^ uint64(key)) * fibonacciMultiplier
}

// writeOf returns the index of the write in an entry of packed.slots, or none for a free slot.
func writeOf(entry uint64) int32 { return int32(uint32(entry)) - 1 }

// slot returns the slot of a write in the table, or the free slot where it belongs, and its hash.
func (p *packed) slot(key int32, value string) (slot, h uint64) {
	h = hash(key, value)
	mask := uint64(len(p.slots) - 1)
	for i := h >> 32 & mask; ; i = (i + 1) & mask {
		e := p.slots[i]
		if e == 0 {
			return i, h
		}
		if uint32(e>>32) != uint32(h) {
			continue
		}
		id := writeOf(e)
		w := &p.writes[id]
		if p.ops[p.first[w.txn]+w.op].key == key && p.source(id).Value == value {
			return i, h
		}
	}
}

// indexWrite adds a write to the table. Among writes of the same value, one that did not fail takes
// precedence, since a failed write cannot be the source of a read.
func (p *packed) indexWrite(id, key int32, value string) {
	slot, h := p.slot(key, value)
	if e := p.slots[slot]; e != 0 {
		other := &p.writes[writeOf(e)]
		if p.failed(p.writes[id].txn) {
			return
		}
		if !p.failed(other.txn) {
			other.duplicate = true
			return
		}
	}
	p.slots[slot] = uint64(uint32(h))<<32 | uint64(id+1)
}

// find returns the write of a value to a key, or none.
func (p *packed) find(key int32, value string) int32 {
	slot, _ := p.slot(key, value)
	return writeOf(p.slots[slot])
}
