package toolchain

import (
	"encoding/binary"
	"fmt"
	"maps"
	"slices"
	"strings"
)

// A relinker fits packages that were compiled from patched sources to others that were compiled with Go's own. Object
// files name the symbols of other packages by their places in a list. So the symbols of a patched package are brought
// into the order of Go's, and what it refers to itself is looked up again by name.
type relinker struct {
	ordinary map[string]*object // by package: as Go's sources gave them
	patched  map[string]*object // the packages that patched ones were compiled with, and they themselves
	// final is where symbols end up: those of Go's package first, then those that only the patched one has.
	final map[string]map[symbolKey]int
	// methodTables has the hashes by which other packages know them. Places of symbols went into a hash.
	methodTables map[string][]byte
}

func newRelinker(ordinary, patched map[string]string, changed []string) (*relinker, error) {
	r := &relinker{ordinary: make(map[string]*object), patched: make(map[string]*object),
		final: make(map[string]map[symbolKey]int), methodTables: make(map[string][]byte)}
	for name, file := range ordinary {
		o, err := readObject(file)
		if err != nil {
			return nil, err
		}
		o.hashes(func(symbol string, hash []byte) {
			if strings.HasPrefix(symbol, "go:itab.") {
				r.methodTables[symbol] = slices.Clone(hash)
			}
		})
		if patched[name] == "" {
			continue
		}
		o.indexSymbols()
		r.ordinary[name], r.final[name] = o, o.index
	}
	for name, file := range patched {
		o, err := readObject(file)
		if err != nil {
			return nil, err
		}
		o.indexSymbols()
		r.patched[name] = o
	}
	for _, name := range changed {
		final := make(map[symbolKey]int)
		maps.Copy(final, r.ordinary[name].index)
		for _, key := range r.patched[name].keys {
			if _, ok := final[key]; !ok {
				final[key] = len(final)
			}
		}
		r.final[name] = final
	}
	return r, nil
}

// layout is an object file taken apart.
type layout struct {
	name     string
	o        *object
	packages []string // names of those that it refers to, by their numbers
	blocks   [blockEnd][]byte
	indexes  map[int][]uint32 // blockRelocationIndex, blockAuxIndex, blockDataIndex
}

// indexed are the blocks that have something for each symbol, by the block which says where that starts.
var indexed = []struct{ index, content, size int }{
	{blockRelocationIndex, blockRelocations, relocationSize},
	{blockAuxIndex, blockAux, auxSize},
	{blockDataIndex, blockData, 1},
}

// rewrite returns the archive of a patched package, fit for the others.
func (r *relinker) rewrite(name string) ([]byte, error) {
	o := r.patched[name]
	l := &layout{name: name, o: o, indexes: make(map[int][]uint32)}
	for at := o.offsets[blockPackages]; at < o.offsets[blockFiles]; at += 8 {
		l.packages = append(l.packages, o.text(at))
	}
	for i := range blockEnd {
		l.blocks[i] = slices.Clone(o.block(i))
	}
	for _, b := range indexed {
		for at := 0; at < len(l.blocks[b.index]); at += 4 {
			l.indexes[b.index] = append(l.indexes[b.index], binary.LittleEndian.Uint32(l.blocks[b.index][at:]))
		}
	}
	if err := r.mendReferences(l); err != nil {
		return nil, err
	}
	hashes := l.blocks[blockHash]
	i := 0
	o.hashes(func(symbol string, _ []byte) {
		copy(hashes[i:i+hashSize], r.methodTables[symbol])
		i += hashSize
	})
	r.reorder(l)
	for at := 0; at < len(l.blocks[blockAutolib]); at += 16 {
		imported := r.ordinary[o.text(o.offsets[blockAutolib]+uint32(at))]
		if imported == nil {
			return nil, fmt.Errorf("patched package %s imports %s, which the program has not",
				name, o.text(o.offsets[blockAutolib]+uint32(at)))
		}
		copy(l.blocks[blockAutolib][at+8:], imported.fingerprint())
	}
	return o.repack(l.join(r.ordinary[name].fingerprint()))
}

// mendReferences looks up all symbols again to which a package refers.
func (r *relinker) mendReferences(l *layout) error {
	var failed error
	mend := func(b []byte) {
		if err := r.mendReference(l, b); err != nil && failed == nil {
			failed = err
		}
	}
	for _, b := range []struct{ block, size, at int }{
		{blockRelocations, relocationSize, relocationTarget},
		{blockAux, auxSize, 1},
		{blockReferenceFlags, 10, 0},
		{blockReferenceNames, 16, 0},
	} {
		for at := 0; at < len(l.blocks[b.block]); at += b.size {
			mend(l.blocks[b.block][at+b.at:])
		}
	}
	// What was inlined into a function is said in the data of a symbol of its own.
	first := func(block int) uint32 { return (l.o.offsets[block] - l.o.offsets[blockSymbols]) / symbolSize }
	firsts := map[uint32]uint32{selfPackage: 0, hashed64Package: first(blockHashed64Symbols),
		hashedPackage: first(blockHashedSymbols), otherPackage: first(blockOtherSymbols)}
	const functionInfo = 1
	done := make(map[[2]uint32]bool)
	aux := l.o.block(blockAux)
	for at := 0; at < len(aux); at += auxSize {
		symbol := [2]uint32{binary.LittleEndian.Uint32(aux[at+1:]), binary.LittleEndian.Uint32(aux[at+5:])}
		if aux[at] != functionInfo || done[symbol] {
			continue
		}
		done[symbol] = true
		info := l.blocks[blockData][l.indexes[blockDataIndex][firsts[symbol[0]]+symbol[1]]:]
		inlined := info[20+4*binary.LittleEndian.Uint32(info[16:]):]
		for i := range binary.LittleEndian.Uint32(inlined) {
			mend(inlined[4+24*i+12:])
		}
	}
	return failed
}

// mendReference changes the place of a symbol. b is the number of its package, then the place.
func (r *relinker) mendReference(l *layout, b []byte) error {
	number, place := binary.LittleEndian.Uint32(b), binary.LittleEndian.Uint32(b[4:])
	name := l.name
	if number != selfPackage {
		if number == 0 || int(number) >= len(l.packages) {
			return nil // known by name
		}
		name = l.packages[number]
	}
	key := r.patched[name].keys[place]
	final, ok := r.final[name][key]
	if !ok {
		return fmt.Errorf("patched package %s refers to %s of %s, which the program has not", l.name, key.name, name)
	}
	binary.LittleEndian.PutUint32(b[4:], uint32(final))
	return nil
}

// reorder brings symbols into the order of Go's package. A symbol that is gone keeps its place, without a name.
func (r *relinker) reorder(l *layout) {
	const gone = -1
	ordinary := r.ordinary[l.name]
	var order []int
	for _, key := range ordinary.keys {
		if i, ok := l.o.index[key]; ok {
			order = append(order, i)
		} else {
			order = append(order, gone)
		}
	}
	for i, key := range l.o.keys {
		if _, ok := ordinary.index[key]; !ok {
			order = append(order, i)
		}
	}
	var symbols []byte
	for _, i := range order {
		if i == gone {
			symbols = append(symbols, make([]byte, symbolSize)...)
		} else {
			symbols = append(symbols, l.blocks[blockSymbols][i*symbolSize:(i+1)*symbolSize]...)
		}
	}
	l.blocks[blockSymbols] = symbols
	for i := len(l.o.keys); i < len(l.indexes[blockDataIndex])-1; i++ {
		order = append(order, i)
	}
	for _, b := range indexed {
		content, index := make([]byte, 0, len(l.blocks[b.content])), make([]byte, 4, 4*len(order)+4)
		for _, i := range order {
			if i != gone {
				from, to := int(l.indexes[b.index][i]), int(l.indexes[b.index][i+1])
				content = append(content, l.blocks[b.content][from*b.size:to*b.size]...)
			}
			index = binary.LittleEndian.AppendUint32(index, uint32(len(content)/b.size))
		}
		l.blocks[b.content], l.blocks[b.index] = content, index
	}
}

// join puts the blocks together again. Strings stay where they are, between the header and the first block.
func (l *layout) join(fingerprint []byte) []byte {
	out := slices.Clone(l.o.data[:l.o.offsets[0]])
	copy(out[fingerprintAt:], fingerprint)
	offsets := make([]byte, 0, 4*(blockEnd+1))
	at := len(out)
	for _, b := range l.blocks {
		offsets = binary.LittleEndian.AppendUint32(offsets, uint32(at))
		at += len(b)
	}
	copy(out[offsetsAt:], binary.LittleEndian.AppendUint32(offsets, uint32(at)))
	for _, b := range l.blocks {
		out = append(out, b...)
	}
	return out
}
