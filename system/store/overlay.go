package store

import (
	"cmp"
	"maps"
	"slices"

	"ordeal/internal/kv/engine"
	"ordeal/internal/kv/proto/region"
	"ordeal/system/mvcc"
)

// overlay holds the data that the turn's batch will write, so that commands see the effects of
// earlier commands of the same turn. Each commit empties it.
//
// The overlay tracks only the writes of commands. Code that changes user data in the batch in any
// other way, as a snapshot or the destruction of a peer does, must commit before the next command.
type overlay struct {
	// values holds the point writes that no later range deletion covers.
	values map[string]overlayValue
	// deleted holds the deleted ranges.
	deleted []keyRange
	// key is a buffer for an engine key.
	key []byte
}

// overlayValue is the result of a point write. The zero value is a deletion.
type overlayValue struct {
	// value aliases the argument of put.
	value []byte
	// exists distinguishes an empty value from a deletion.
	exists bool
}

// keyRange is the range [start, end) of user keys. An empty end denotes the end of the key space.
type keyRange struct{ start, end []byte }

// dataKey is like engine.DataKey, but its result is valid only until the next call.
func (o *overlay) dataKey(user []byte) []byte {
	o.key = engine.AppendDataKey(o.key[:0], user)
	return o.key
}

// hides reports whether this turn has overwritten or deleted a key.
func (o *overlay) hides(key []byte) bool {
	_, isWritten := o.values[string(key)]
	covers := func(r keyRange) bool { return region.InRange(key, r.start, r.end) }
	return isWritten || slices.ContainsFunc(o.deleted, covers)
}

// resetOverlay empties the overlay and keeps its memory.
func (s *applier) resetOverlay() {
	clear(s.overlay.values)
	s.overlay.deleted = s.overlay.deleted[:0]
}

// read returns the value of key, including this turn's writes, or an error if the data is corrupt.
func (s *applier) read(key []byte) ([]byte, bool, error) {
	if v, ok := s.overlay.values[string(key)]; ok {
		return v.value, v.exists, nil
	}
	if slices.ContainsFunc(s.overlay.deleted, func(r keyRange) bool { return region.InRange(key, r.start, r.end) }) {
		return nil, false, nil
	}
	return s.eng.ReadCached(s.overlay.dataKey(key))
}

// put writes a user key to the batch and the overlay. value must not change before the next commit.
func (s *applier) put(key, value []byte) {
	s.overlay.values[string(key)] = overlayValue{value: value, exists: true}
	if s.cfg.Txn && !mvcc.IsLongValue(key) {
		s.batch.PutComputed(s.overlay.dataKey(key), value)
		return
	}
	s.batch.Put(s.overlay.dataKey(key), value)
}

// del deletes a user key in the batch, and hides its committed value from read.
func (s *applier) del(key []byte) {
	s.overlay.values[string(key)] = overlayValue{}
	s.batch.Delete(s.overlay.dataKey(key))
}

// delRange deletes [start, end), where an empty end denotes the end of the key space. It drops
// earlier point writes in the range from the overlay; later ones take precedence over the deletion.
func (s *applier) delRange(start, end []byte) {
	//tidy:maporder which keys are forgotten does not depend on the order
	for key := range s.overlay.values {
		if region.InRange([]byte(key), start, end) {
			delete(s.overlay.values, key)
		}
	}
	s.overlay.deleted = append(s.overlay.deleted, keyRange{start: start, end: end})
	s.batch.DeleteRange(engine.DataRange(start, end))
}

// overlayReader is an mvcc.Reader that sees all earlier commands, including those of this turn.
type overlayReader struct{ *applier }

// Read implements mvcc.Reader.
func (c overlayReader) Read(key []byte) ([]byte, bool, error) {
	return c.read(key)
}

// overlayScanner is an mvcc.Scanner that sees all earlier commands, including those of this turn.
type overlayScanner struct {
	*applier
	p *peer
}

// Scan implements mvcc.Scanner. It merges the engine's records with those of the overlay.
func (s overlayScanner) Scan(start, end []byte, visit func(key, value []byte) bool) (err error) {
	end = clipEnd(end, s.p.region.GetEndKey())
	written := slices.DeleteFunc(slices.Sorted(maps.Keys(s.overlay.values)), func(key string) bool {
		return !s.overlay.values[key].exists || !region.InRange([]byte(key), start, end)
	})
	stored := s.store().newReader(s.p).Cursor(mvcc.CursorOptions{Start: start, End: end})
	defer func() { err = cmp.Or(err, stored.Close()) }()

	for {
		hasStored := stored.Next()
		for len(written) > 0 && (!hasStored || written[0] < string(stored.Key())) {
			if !visit([]byte(written[0]), s.overlay.values[written[0]].value) {
				return nil
			}
			written = written[1:]
		}
		if !hasStored {
			return nil
		}
		key := stored.Key()
		if s.overlay.hides(key) {
			continue
		}
		var value []byte
		if mvcc.IsRecord(key) && !mvcc.IsLongValue(key) {
			value, err = stored.Value()
		}
		if err != nil || !visit(key, value) {
			return err
		}
	}
}
