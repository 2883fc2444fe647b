package engine

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"sort"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/sstable"

	"ordeal/world"
)

// Block describes a data block of a live table.
type Block struct {
	// Table is the name of the table's file.
	Table string
	// From is the offset of the block in that file.
	From int
	// To is the offset of the block's end.
	To int
	// First is the block's first key.
	First []byte
	// Last is the block's last key.
	Last []byte
	// After is the table's last key before the block, or nil if there is none.
	After []byte
	// Before is the table's first key after the block, or nil if there is none. Reading any key
	// between After and Before requires this block.
	Before []byte
	// keys holds all keys in the block.
	keys [][]byte
}

// Overlaps reports whether a read of [start, end) may need the block. An empty end means no upper
// bound.
func (b *Block) Overlaps(start, end []byte) bool {
	startsBefore := b.Before == nil || bytes.Compare(start, b.Before) < 0
	endsAfter := len(end) == 0 || bytes.Compare(b.After, end) < 0
	return startsBefore && endsAfter
}

// CorruptBlock simulates bit rot on a closed disk. It flips a bit in a block of user data that
// satisfies the predicate and contains at least one live key, so that a full scan detects the
// corruption. It chooses the nth candidate, modulo their number, and returns it, or nil if there is
// none. It first flushes the log to tables, and skips tables that were partly excised.
func (d *SimDisk) CorruptBlock(n uint64, match func(*Block) bool) (*Block, error) {
	found, err := d.findBlocks(func(e *Engine, b *Block) bool {
		return b.First[0] == spaceData && match(b) && e.hasAny(b.keys)
	})
	if err != nil || len(found) == 0 {
		return nil, err
	}
	b := found[world.Pick(n, len(found))]
	d.corrupted = true
	d.fs.flipBit(b.Table, (b.From+b.To)/2, 0)
	return b, nil
}

// HasBlock reports whether a live table still contains part of b, in which case a read may
// encounter it. The disk must be open.
func (d *SimDisk) HasBlock(b *Block) bool {
	levels, err := d.db.(*pebble.DB).SSTables()
	if err != nil {
		panic(fmt.Sprintf("engine: list tables: %v", err))
	}
	return slices.ContainsFunc(slices.Concat(levels...), func(t pebble.SSTableInfo) bool {
		startsByLastKey := bytes.Compare(t.Smallest.UserKey, b.Last) <= 0
		return tableName(t) == b.Table && startsByLastKey && tableReaches(t, b.First)
	})
}

// CorruptKey is like CorruptBlock, but corrupts every block that contains key, regardless of its
// other contents.
func (d *SimDisk) CorruptKey(key []byte) error {
	found, err := d.findBlocks(func(_ *Engine, b *Block) bool {
		return slices.ContainsFunc(b.keys, func(k []byte) bool { return bytes.Equal(k, key) })
	})
	if err != nil {
		return err
	}
	if len(found) == 0 {
		return fmt.Errorf("corrupt disk: no table contains key %x", key)
	}
	d.corrupted = true
	for _, b := range found {
		d.fs.flipBit(b.Table, (b.From+b.To)/2, 0)
	}
	return nil
}

// hasAny reports whether any of keys exists.
func (e *Engine) hasAny(keys [][]byte) bool {
	return slices.ContainsFunc(keys, func(key []byte) bool {
		_, ok, err := e.Read(key)
		return ok && err == nil
	})
}

// findBlocks returns the blocks that satisfy the predicate, ordered by level and key. The disk must
// be closed.
func (d *SimDisk) findBlocks(match func(*Engine, *Block) bool) (found []*Block, err error) {
	if d.db != nil {
		return nil, errors.New("corrupt disk: simulated disk is open")
	}

	// Opening the disk flushes the log to tables.
	e, err := d.Open()
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, d.Close()) }()
	levels, err := d.db.(*pebble.DB).SSTables()
	if err != nil {
		return nil, fmt.Errorf("corrupt disk: list tables: %w", err)
	}
	for _, tables := range levels {
		for _, t := range tables {
			if t.Virtual {
				continue
			}
			var blocks []*Block
			path := simDir + "/" + tableName(t)
			read := func(r *sstable.Reader, it sstable.Iterator) (err error) {
				blocks, err = dataBlocks(tableName(t), r, it)
				return err
			}
			err := withTable(d.fs, path, sstable.IterOptions{}, read)
			if err != nil && !pebble.IsCorruptionError(err) {
				return nil, fmt.Errorf("corrupt disk: table %s: %w", tableName(t), err)
			}
			// If the table is already corrupt, use the blocks that precede the corruption.
			found = append(found, slices.DeleteFunc(blocks, func(b *Block) bool { return !match(e, b) })...)
		}
	}
	return found, nil
}

// dataBlocks returns the data blocks of a table. If a block is corrupt, it returns the preceding
// blocks, and the iterator has an error.
func dataBlocks(table string, r *sstable.Reader, it sstable.Iterator) (found []*Block, err error) {
	layout, err := r.Layout()
	if err != nil {
		return nil, err
	}
	props, err := r.ReadPropertiesBlock(context.Background(), nil)
	if err != nil {
		return nil, err
	}

	var b *Block
	for kv := it.First(); kv != nil; kv = it.Next() {
		key := bytes.Clone(kv.K.UserKey)
		upTo, err := r.EstimateDiskUsage(nil, key, sstable.ReadEnv{})
		if err != nil {
			return nil, err
		}
		// A table starts with its data blocks, so the disk usage up to a key is the end offset of
		// that key's block, plus a proportional share of the value blocks.
		end := upTo * props.DataSize / (props.DataSize + props.ValueBlocksSize)
		following := sort.Search(len(layout.Data), func(i int) bool { return layout.Data[i].Offset >= end })
		h := layout.Data[following-1]
		if b == nil || b.From != int(h.Offset) {
			next := &Block{Table: table, From: int(h.Offset), To: int(h.Offset + h.Length), First: key}
			if b != nil {
				b.Before = key
				next.After = b.Last
			}
			b = next
			found = append(found, b)
		}
		b.Last = key
		b.keys = append(b.keys, key)
	}
	return found, nil
}

// flipBit inverts the given bit (0 to 7) of the byte at offset at.
func (fs *crashFS) flipBit(name string, at int, bit uint) {
	fs.mu.Lock()
	defer fs.mu.Unlock()
	fs.names[name].data[at/chunkBytes][at%chunkBytes] ^= 1 << bit
}
