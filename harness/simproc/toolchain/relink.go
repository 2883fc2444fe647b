package toolchain

import (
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
	// original holds the counterparts of patched that were compiled from the original sources.
	original map[string]*object
	// patched holds the patched packages and their dependencies, by import path.
	patched map[string]*object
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
		r.original[name] = o
		r.final[name] = o.index
	}

	for name, file := range patched {
		o, err := readObject(file)
		if err != nil {
			return nil, err
		}
		o.indexSymbols()
		r.patched[name] = o
	}

	// In a changed package, the original symbols keep their indexes, and new ones follow.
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
var indexedBlocks = []struct {
	// index is the block that holds the position of each symbol's first entry in content.
	index int
	// content is the block that holds the entries.
	content int
	// size is the size of an entry in bytes.
	size int
}{
	{index: blockRelocationIndex, content: blockRelocations, size: relocationSize},
	{index: blockAuxIndex, content: blockAux, size: auxSize},
	{index: blockDataIndex, content: blockData, size: 1},
}

// rewrite returns the archive of a patched package, adjusted to link with the others. name must be
// one of the changed packages. It returns an error if the patches need a package or a symbol that
// the program lacks.
func (r *relinker) rewrite(name string) ([]byte, error) {
	o := r.patched[name]
	l := &layout{name: name, o: o}
	for i := range blockEnd {
		l.blocks[i] = slices.Clone(o.block(i))
	}
	if err := r.fixReferences(l); err != nil {
		return nil, err
	}
	// An itab that the program already has takes the hash by which the program knows it, so that
	// the linker merges the two. For any other symbol, copy does nothing.
	o.eachHash(l.blocks[blockHash], func(symbol string, hash []byte) { copy(hash, r.methodTables[symbol]) })
	r.reorder(l)

	// The linker compares fingerprints, so the package takes those of the original compilation, for
	// its imports and for itself.
	for at := 0; at < len(l.blocks[blockAutolib]); at += importSize {
		imported := o.stringAt(o.offsets[blockAutolib] + uint32(at))
		if r.original[imported] == nil {
			return nil, fmt.Errorf("patched package %s imports %s, which is not in the program", name, imported)
		}
		copy(l.blocks[blockAutolib][at+stringRefSize:], r.original[imported].fingerprint())
	}
	return o.repack(l.join(r.original[name].fingerprint()))
}

// fixReferences resolves all of a package's symbol references again.
func (r *relinker) fixReferences(l *layout) error {
	// Each entry of these blocks has size bytes, with a reference at offset at.
	for _, b := range []struct{ block, size, at int }{
		{block: blockRelocations, size: relocationSize, at: relocationTarget},
		{block: blockAux, size: auxSize, at: auxTarget},
		{block: blockReferenceFlags, size: referenceFlagsSize, at: 0},
		{block: blockReferenceNames, size: referenceNameSize, at: 0},
	} {
		for at := 0; at < len(l.blocks[b.block]); at += b.size {
			if err := r.fixReference(l, l.blocks[b.block][at+b.at:]); err != nil {
				return err
			}
		}
	}
	return r.fixInliningTrees(l)
}

// The encoding of a function's metadata, which is FuncInfo in cmd/internal/goobj:
//
//	[16] fixed fields [4] number of files, [4] for each file, [4] number of nodes, nodes
const (
	// auxFunctionInfo is the type of the auxiliary entry that refers to the metadata.
	auxFunctionInfo = 1
	// fileCountAt is the offset of the number of files.
	fileCountAt = 16
	// inlineNodeSize is the size of a node of the inlining tree.
	inlineNodeSize = 24
	// inlineNodeTarget is the offset, within a node, of the reference to the inlined function.
	inlineNodeTarget = 12
)

// fixInliningTrees resolves the references to the functions that a package has inlined. They are
// not relocations, but part of the data of a separate symbol for each function.
func (r *relinker) fixInliningTrees(l *layout) error {
	// The index blocks number the symbols of all four lists consecutively. firsts holds the number
	// of the first symbol of each list.
	first := func(block int) uint32 { return (l.o.offsets[block] - l.o.offsets[blockSymbols]) / symbolSize }
	firsts := map[uint32]uint32{
		selfPackage:     0,
		hashed64Package: first(blockHashed64Symbols),
		hashedPackage:   first(blockHashedSymbols),
		otherPackage:    first(blockOtherSymbols),
	}

	// Several entries may refer to one symbol, whose references must be translated only once.
	done := make(map[symbolRef]bool)
	aux := l.o.block(blockAux)
	for at := 0; at < len(aux); at += auxSize {
		symbol := decodeSymbolRef(aux[at+auxTarget:])
		if aux[at] != auxFunctionInfo || done[symbol] {
			continue
		}
		done[symbol] = true

		start := l.o.position(blockDataIndex, int(firsts[symbol.pkg]+symbol.index))
		files := l.blocks[blockData][start+fileCountAt:]
		fileCount := binary.LittleEndian.Uint32(files)
		tree := files[wordSize+fileCount*wordSize:]
		nodeCount := binary.LittleEndian.Uint32(tree)
		nodes := tree[wordSize:]
		for i := range nodeCount {
			if err := r.fixReference(l, nodes[i*inlineNodeSize+inlineNodeTarget:]); err != nil {
				return err
			}
		}
	}
	return nil
}

// symbolRef is a reference to a symbol.
type symbolRef struct {
	// pkg is an index into blockPackages, or a pseudo-package such as selfPackage.
	pkg uint32
	// index is the position of the symbol in that package.
	index uint32
}

// decodeSymbolRef decodes the reference at the start of b.
func decodeSymbolRef(b []byte) symbolRef {
	return symbolRef{pkg: binary.LittleEndian.Uint32(b), index: binary.LittleEndian.Uint32(b[wordSize:])}
}

// fixReference updates the symbol index of the reference at the start of b. It translates an index
// in the patched compilation to the final one, so it must be applied exactly once to each
// reference.
func (r *relinker) fixReference(l *layout, b []byte) error {
	ref := decodeSymbolRef(b)
	name := l.name
	if ref.pkg != selfPackage {
		if ref.pkg == 0 || int(ref.pkg) >= len(l.blocks[blockPackages])/stringRefSize {
			return nil // referenced by name
		}
		name = l.o.stringAt(l.o.offsets[blockPackages] + stringRefSize*ref.pkg)
	}
	key := r.patched[name].keys[ref.index]
	final, ok := r.final[name][key]
	if !ok {
		return fmt.Errorf("patched package %s refers to %s of %s, which is not in the program", l.name, key.name, name)
	}
	binary.LittleEndian.PutUint32(b[wordSize:], uint32(final))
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

	// The index blocks also cover the hashed and other symbols, which keep their order. Their last
	// entry is the end of the last symbol.
	total := len(l.blocks[blockDataIndex])/wordSize - 1
	for i := len(l.o.keys); i < total; i++ {
		order = append(order, i)
	}
	for _, b := range indexedBlocks {
		content := make([]byte, 0, len(l.blocks[b.content]))
		index := make([]byte, wordSize, wordSize*(len(order)+1)) // the first symbol starts at 0
		for _, i := range order {
			if i != gone {
				from := l.o.position(b.index, i)
				to := l.o.position(b.index, i+1)
				content = append(content, l.blocks[b.content][from*b.size:to*b.size]...)
			}
			index = binary.LittleEndian.AppendUint32(index, uint32(len(content)/b.size))
		}
		l.blocks[b.content] = content
		l.blocks[b.index] = index
	}
}

// join reassembles the blocks. The string table stays between the header and the first block. The
// result has the given fingerprint, and its header has the new offsets of the blocks.
func (l *layout) join(fingerprint []byte) []byte {
	out := slices.Clone(l.o.data[:l.o.offsets[0]])
	copy(out[fingerprintAt:], fingerprint)
	for i, b := range l.blocks {
		out = append(out, b...)
		binary.LittleEndian.PutUint32(out[offsetsAt+wordSize*(i+1):], uint32(len(out))) // the next block's offset
	}
	return out
}
