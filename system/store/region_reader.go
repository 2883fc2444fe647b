package store

import (
	"bytes"

	"ordeal/internal/kv/engine"
	"ordeal/internal/kv/proto/metapb"
	"ordeal/system/mvcc"
)

// regionReader reads the committed data of a region for one request, and counts that work. It
// implements mvcc.Snapshot, and translates between user keys and engine keys. It must be closed
// before the next commit.
type regionReader struct {
	eng    *engine.Engine
	region *metapb.Region
	// cursors holds all cursors that were opened.
	cursors []*engine.Cursor
	// finder serves First. It is nil until then.
	finder *engine.Cursor
	// pointReads counts the reads without a cursor.
	pointReads int
	// moves counts the moves of cursors. Unlike Steps, it omits the deleted keys that a move
	// passes.
	moves int
}

// newReader returns a reader of p's region.
func (s *Store) newReader(p *peer) *regionReader { return &regionReader{eng: s.eng, region: p.region} }

// Read implements mvcc.Reader. The state of a key is cached, because a write of the key often
// follows.
func (r *regionReader) Read(key []byte) ([]byte, bool, error) {
	r.pointReads++
	if mvcc.IsState(key) {
		return r.eng.ReadCached(engine.DataKey(key))
	}
	return r.eng.Read(engine.DataKey(key))
}

// First implements mvcc.Snapshot.
func (r *regionReader) First(start, end []byte) (key, value []byte, err error) {
	if r.finder == nil {
		r.finder = r.open(mvcc.CursorOptions{Start: r.region.GetStartKey(), End: r.region.GetEndKey()})
	}
	r.moves++
	if found, err := r.finder.Find(engine.DataRange(start, end)); !found {
		return nil, nil, err
	}
	if value, err = r.finder.Value(); err != nil {
		return nil, nil, err
	}
	return bytes.Clone(engine.UserKey(r.finder.Key())), bytes.Clone(value), nil
}

// Cursor implements mvcc.Snapshot.
func (r *regionReader) Cursor(opts mvcc.CursorOptions) mvcc.Cursor {
	return &userCursor{Cursor: r.open(opts), reader: r}
}

// open returns a cursor of the engine for a range of user keys.
func (r *regionReader) open(opts mvcc.CursorOptions) *engine.Cursor {
	opts.Start, opts.End = engine.DataRange(opts.Start, opts.End)
	c := r.eng.NewCursor(engine.CursorOptions(opts))
	r.cursors = append(r.cursors, c)
	return c
}

// Steps implements mvcc.Snapshot.
func (r *regionReader) Steps() int {
	steps := r.pointReads * engine.SeekSteps
	for _, c := range r.cursors {
		steps += c.Steps()
	}
	return steps
}

// close releases the reader. Its counts remain valid.
func (r *regionReader) close() {
	if r.finder != nil {
		_ = r.finder.Close() // First has returned its errors
	}
}

// userCursor is an mvcc.Cursor of user keys.
type userCursor struct {
	*engine.Cursor
	reader *regionReader
}

// Next implements mvcc.Cursor.
func (c *userCursor) Next() bool {
	c.reader.moves++
	return c.Cursor.Next()
}

// Seek implements mvcc.Cursor.
func (c *userCursor) Seek(key []byte) bool {
	c.reader.moves++
	return c.Cursor.Seek(engine.DataKey(key))
}

// Key implements mvcc.Cursor.
func (c *userCursor) Key() []byte { return engine.UserKey(c.Cursor.Key()) }
