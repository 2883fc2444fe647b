package toolchain

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"maps"
	"slices"
	"strings"
)

// A relinker makes packages compiled from patched sources linkable with packages compiled against
// the original ones. Object files refer to symbols of other packages by index. The relinker
// therefore reorders a patched package's symbols to match the original, and resolves the package's
// own references again by name.
type relinker struct {
	original map[string]*object // by package; compiled from the original sources
	patched  map[string]*object // the patched packages and their dependencies
	// final holds the final symbol indexes: the original symbols first, then those added by
	// patches.
	final map[string]map[symbolKey]int
	// methodTables holds the hashes by which other packages refer to itabs. The hashes depend on
	// symbol indexes.
	methodTables map[string][]byte
}

// newRelinker reads the archives, which are given by import path. ordinary holds all packages of
// the program, patched holds those that were compiled with the overlay, and changed names the ones
// to replace.
func newRelinker(ordinary, patched map[string]string, changed []string) (*relinker, error) {
	r := &relinker{
		original:     make(map[string]*object),
		patched:      make(map[string]*object),
		final:        make(map[string]map[symbolKey]int),
		methodTables: make(map[string][]byte),
	}
	for name, file := range ordinary {
		o, err := readObject(file)
		if err != nil {
			return nil, err
		}
		o.eachHash(o.block(blockHash), func(symbol string, hash []byte) {
			if strings.HasPrefix(symbol, "go:itab.") {
				r.methodTables[symbol] = slices.Clone(hash)
			}
		})
		if patched[name] == "" {
			continue
		}
		o.indexSymbols()
		r.original[name], r.final[name] = o, o.index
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
		final := maps.Clone(r.original[name].index)
		for _, key := range r.patched[name].keys {
			if _, ok := final[key]; !ok {
				final[key] = len(final)
			}
		}
		r.final[name] = final
	}
	return r, nil
}

// layout is a parsed object file.
type layout struct {
	// name is the package's import path.
	name string
	// o is the object as it was compiled. It is never modified.
	o *object
	// blocks holds the copies of its blocks that are rewritten.
	blocks [blockEnd][]byte
}

// indexedBlocks lists the blocks with per-symbol content, each with its index block.
var indexedBlocks = []struct{ index, content, size int }{
	{index: blockRelocationIndex, content: blockRelocations, size: relocationSize},
	{index: blockAuxIndex, content: blockAux, size: auxSize},
	{index: blockDataIndex, content: blockData, size: 1},
}

// rewrite returns the archive of a patched package, adjusted to link with the others.
func (r *relinker) rewrite(name string) ([]byte, error) {
	o := r.patched[name]
	l := &layout{name: name, o: o}
	for i := range blockEnd {
		l.blocks[i] = slices.Clone(o.block(i))
	}
	if err := r.fixReferences(l); err != nil {
		return nil, err
	}
	o.eachHash(l.blocks[blockHash], func(symbol string, hash []byte) { copy(hash, r.methodTables[symbol]) })
	r.reorder(l)
	// The linker compares fingerprints, so the package takes those of the original compilation, for
	// its imports and for itself.
	for at := 0; at < len(l.blocks[blockAutolib]); at += 16 {
		imported := o.stringAt(o.offsets[blockAutolib] + uint32(at))
		if r.original[imported] == nil {
			return nil, fmt.Errorf("patched package %s imports %s, which is not in the program", name, imported)
		}
		copy(l.blocks[blockAutolib][at+8:], r.original[imported].fingerprint())
	}
	return o.repack(l.join(r.original[name].fingerprint()))
}

// fixReferences resolves all of a package's symbol references again.
func (r *relinker) fixReferences(l *layout) (failed error) {
	fix := func(b []byte) { failed = cmp.Or(failed, r.fixReference(l, b)) }
	// Each entry of these blocks has size bytes, with a reference at offset at.
	for _, b := range []struct{ block, size, at int }{
		{block: blockRelocations, size: relocationSize, at: relocationTarget},
		{block: blockAux, size: auxSize, at: 1},
		{block: blockReferenceFlags, size: 10, at: 0},
		{block: blockReferenceNames, size: 16, at: 0},
	} {
		for at := 0; at < len(l.blocks[b.block]); at += b.size {
			fix(l.blocks[b.block][at+b.at:])
		}
	}
	// A function's inlining tree is stored in the data of a separate symbol.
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
		info := l.blocks[blockData][l.o.position(blockDataIndex, int(firsts[symbol[0]]+symbol[1])):]
		inlined := info[20+4*binary.LittleEndian.Uint32(info[16:]):]
		for i := range binary.LittleEndian.Uint32(inlined) {
			fix(inlined[4+24*i+12:])
		}
	}
	return failed
}

// fixReference updates the symbol index of a reference. b holds the package index followed by the
// symbol index.
func (r *relinker) fixReference(l *layout, b []byte) error {
	number, index := binary.LittleEndian.Uint32(b), binary.LittleEndian.Uint32(b[4:])
	name := l.name
	if number != selfPackage {
		if number == 0 || int(number) >= len(l.blocks[blockPackages])/8 {
			return nil // referenced by name
		}
		name = l.o.stringAt(l.o.offsets[blockPackages] + 8*number)
	}
	key := r.patched[name].keys[index]
	final, ok := r.final[name][key]
	if !ok {
		return fmt.Errorf("patched package %s refers to %s of %s, which is not in the program", l.name, key.name, name)
	}
	binary.LittleEndian.PutUint32(b[4:], uint32(final))
	return nil
}

// reorder sorts symbols into the order of the original package. A removed symbol leaves an unnamed
// placeholder.
func (r *relinker) reorder(l *layout) {
	const gone = -1
	// order maps each final index to the index in the patched package.
	order := slices.Repeat([]int{gone}, len(r.final[l.name]))
	for i, key := range l.o.keys {
		order[r.final[l.name][key]] = i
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
	// The index blocks also cover the hashed and other symbols, which keep their order.
	for i := len(l.o.keys); i < len(l.blocks[blockDataIndex])/4-1; i++ {
		order = append(order, i)
	}
	for _, b := range indexedBlocks {
		content, index := make([]byte, 0, len(l.blocks[b.content])), make([]byte, 4, 4*len(order)+4)
		for _, i := range order {
			if i != gone {
				from, to := l.o.position(b.index, i), l.o.position(b.index, i+1)
				content = append(content, l.blocks[b.content][from*b.size:to*b.size]...)
			}
			index = binary.LittleEndian.AppendUint32(index, uint32(len(content)/b.size))
		}
		l.blocks[b.content], l.blocks[b.index] = content, index
	}
}

// join reassembles the blocks. The string table stays between the header and the first block.
func (l *layout) join(fingerprint []byte) []byte {
	out := slices.Clone(l.o.data[:l.o.offsets[0]])
	copy(out[fingerprintAt:], fingerprint)
	for i, b := range l.blocks {
		out = append(out, b...)
		binary.LittleEndian.PutUint32(out[offsetsAt+4*(i+1):], uint32(len(out))) // the next block's offset
	}
	return out
}
