package toolchain

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"os"
	"strconv"
)

// The blocks of an object file, in the order of its header (cmd/internal/goobj).
const (
	// blockAutolib lists the imported packages with their fingerprints.
	blockAutolib = iota
	// blockPackages lists the packages whose symbols are referenced by index.
	blockPackages
	blockFiles
	// blockSymbols holds the package's own symbols, which other packages refer to by index. The
	// next two blocks hold the content-addressed symbols, and blockOtherSymbols those that are
	// found by name.
	blockSymbols
	blockHashed64Symbols
	blockHashedSymbols
	blockOtherSymbols
	blockOtherReferences
	blockReferenceFlags
	_ // the hashes of the short content-addressed symbols
	// blockHash holds the hashes of the other content-addressed symbols, in their order.
	blockHash
	// The three index blocks give each symbol's first entry in the three blocks that follow them;
	// see indexedBlocks.
	blockRelocationIndex
	blockAuxIndex
	blockDataIndex
	blockRelocations
	blockAux
	blockData
	blockReferenceNames
	// blockEnd is the number of blocks. Its offset is the end of the last one.
	blockEnd
)

const (
	// objectMagic starts the compiled part of an archive. It changes with the format.
	objectMagic = "\x00go120ld"

	// The header consists of the magic, the fingerprint, flags and the offsets of the blocks.
	fingerprintAt   = 8
	fingerprintSize = 8
	offsetsAt       = 20

	// stringRefSize is the size of a reference to a string: its length and its offset. The entries
	// for symbols, imports and packages all start with one.
	stringRefSize = 8
	// wordSize is the size of an offset, of an index, and of an entry of an index block.
	wordSize = 4

	// symbolSize and the other sizes are those of one entry of a block, in bytes.
	symbolSize         = 21
	relocationSize     = 23
	relocationTarget   = 15 // offset of a relocation's target symbol
	auxSize            = 9
	auxTarget          = 1 // offset of an auxiliary entry's symbol, which follows its type
	hashSize           = 16
	importSize         = stringRefSize + fingerprintSize
	referenceFlagsSize = 10
	referenceNameSize  = 16

	// archiveHeader is the size of the header of each member of a Unix archive.
	archiveHeader = 60
	// memberSizeAt is the offset in the header of the member's size, which is in decimal.
	memberSizeAt = 48
	// memberSizeEnd is the offset of the first byte after the size.
	memberSizeEnd = 58

	// Symbols are identified by package and index. These pseudo-packages refer to the file's own
	// lists.
	selfPackage     = 1<<31 - 5
	hashedPackage   = selfPackage + 2
	hashed64Package = selfPackage + 3
	otherPackage    = selfPackage + 4
)

// symbolKey identifies a symbol across two compilations of a package, by name, ABI and occurrence.
type symbolKey struct {
	name string
	// abi distinguishes a function from its wrapper for the other calling convention.
	abi uint16
	// n counts the symbols with this name and ABI, from 1.
	n int
}

// object is the compiled part of a package's archive.
type object struct {
	// archive is the whole file.
	archive []byte
	start   int // offset of data within archive
	// data starts with objectMagic. All offsets in the object are relative to it.
	data []byte
	// offsets holds the start of each block, which is also the end of the previous one.
	offsets [blockEnd + 1]uint32
	// keys holds the symbols that other packages can refer to by index. It is empty until
	// indexSymbols is called.
	keys []symbolKey
	// index is the inverse of keys.
	index map[symbolKey]int
}

// readObject reads a package's archive and the header of its compiled part. It returns an error if
// the archive lacks objectMagic, and otherwise trusts the compiler's output.
func readObject(file string) (*object, error) {
	archive, err := os.ReadFile(file)
	if err != nil {
		return nil, err
	}
	o := &object{
		archive: archive,
		start:   bytes.Index(archive, []byte(objectMagic)),
		index:   make(map[symbolKey]int),
	}
	if o.start < 0 {
		return nil, fmt.Errorf("%s: unknown object file format", file)
	}
	o.data = archive[o.start:]
	for i := range o.offsets {
		o.offsets[i] = binary.LittleEndian.Uint32(o.data[offsetsAt+wordSize*i:])
	}
	return o, nil
}

// indexSymbols fills keys and index. It must be called at most once.
func (o *object) indexSymbols() {
	seen := make(map[symbolKey]int)
	for at := o.offsets[blockSymbols]; at < o.offsets[blockHashed64Symbols]; at += symbolSize {
		key := symbolKey{name: o.stringAt(at), abi: binary.LittleEndian.Uint16(o.data[at+stringRefSize:])}
		seen[key]++
		key.n = seen[key]
		o.index[key] = len(o.keys)
		o.keys = append(o.keys, key)
	}
}

// stringAt reads a string that is given by its length and offset.
func (o *object) stringAt(at uint32) string {
	size := binary.LittleEndian.Uint32(o.data[at:])
	offset := binary.LittleEndian.Uint32(o.data[at+wordSize:])
	return string(o.data[offset : offset+size])
}

// block returns the content of block i, without copying it.
func (o *object) block(i int) []byte { return o.data[o.offsets[i]:o.offsets[i+1]] }

// position returns the entry of an index block for a symbol: the start of the symbol's content.
func (o *object) position(index, symbol int) int {
	return int(binary.LittleEndian.Uint32(o.block(index)[wordSize*symbol:]))
}

// fingerprint returns the hash of the package's export data. The linker requires that importers
// have recorded the same one.
func (o *object) fingerprint() []byte { return o.data[fingerprintAt : fingerprintAt+fingerprintSize] }

// eachHash calls f with the name and hash of each content-addressed symbol. hashes is blockHash
// or a copy of it.
//
// f may modify the hash in place.
func (o *object) eachHash(hashes []byte, f func(name string, hash []byte)) {
	for at := o.offsets[blockHashedSymbols]; at < o.offsets[blockOtherSymbols]; at += symbolSize {
		f(o.stringAt(at), hashes[:hashSize])
		hashes = hashes[hashSize:]
	}
}

// repack returns the archive with data in place of the compiled part. The other members, such as
// the export data and assembled objects, are copied unchanged.
func (o *object) repack(data []byte) ([]byte, error) {
	const magic = "!<arch>\n"
	out := []byte(magic)
	for at := len(magic); at < len(o.archive); {
		header := o.archive[at : at+archiveHeader]
		size, err := strconv.Atoi(string(bytes.TrimSpace(header[memberSizeAt:memberSizeEnd])))
		if err != nil {
			return nil, fmt.Errorf("parse package archive: %w", err)
		}
		start := at + archiveHeader
		end := start + size
		body := o.archive[start:end]
		if start <= o.start && o.start < end {
			body = append(bytes.Clone(o.archive[start:o.start]), data...)
		}
		out = fmt.Appendf(out, "%s%-10d%s%s", header[:memberSizeAt], len(body), header[memberSizeEnd:], body)
		// Members start at even offsets, in both the old and the new archive.
		if len(body)%2 == 1 {
			out = append(out, '\n')
		}
		at = end + size%2
	}
	return out, nil
}
