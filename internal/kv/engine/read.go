package engine

import (
	"bytes"
	"errors"
	"slices"

	"github.com/cockroachdb/pebble/v2"
)

// Get returns a copy of the value of key, and whether the key exists. It panics on any disk error,
// so it is for data that the node cannot run without. Use Read for data that can be recovered from
// other replicas.
func (e *Engine) Get(key []byte) (value []byte, ok bool) {
	value, ok, err := e.Read(key)
	if err != nil {
		panic(err)
	}
	return value, ok
}

// Read is like Get, but returns a *CorruptError if the key's block is corrupt. It panics on any
// other disk error.
func (e *Engine) Read(key []byte) (value []byte, ok bool, err error) {
	if e.isInert() {
		e.Claim(key, append(slices.Clip(key), 0))
	}
	if region, index, ok := DecodeRaftLogKey(key); ok {
		return e.log.get(position{region: region, index: index})
	}
	return get(e.db, key)
}

// get returns a copy of the value of key in a database or snapshot.
func get(from reader, key []byte) (value []byte, ok bool, err error) {
	v, closer, err := from.Get(key)
	if errors.Is(err, pebble.ErrNotFound) {
		return nil, false, nil
	}
	if err != nil {
		return nil, false, corruptionOrPanic(err, "get %x", key)
	}
	value = append([]byte{}, v...)
	if err := closer.Close(); err != nil {
		return nil, false, corruptionOrPanic(err, "get %x: close", key)
	}
	return value, true, nil
}

// ReadMany reads keys from a single snapshot and calls fn for each, in order, until fn returns
// false. Values and errors are as for Read. Unlike an iterator that seeks a missing key, it touches
// no other keys. It does not find Raft entries.
func (e *Engine) ReadMany(keys [][]byte, fn func(i int, value []byte, ok bool) bool) error {
	view := e.View()
	defer view.Close()
	for i, key := range keys {
		value, ok, err := get(view.snap, key)
		if err != nil {
			return err
		}
		if !fn(i, value, ok) {
			break
		}
	}
	return nil
}

// Scan calls fn for the pairs in [start, end) in ascending key order, until fn returns false. An
// empty end means the end of start's key space (see keys.go), or no bound if start is empty too.
// key and value are valid only during the call. The scan does not see commits made by fn. Like Get,
// it panics on any disk error.
func (e *Engine) Scan(start, end []byte, fn func(key, value []byte) bool) {
	more := true
	visit := func(k, v []byte) bool {
		more = fn(k, v)
		return more
	}
	if err := e.ReadRange(start, end, visit); err != nil {
		panic(err)
	}
	if more && e.isInert() {
		e.Claim(start, effectiveEnd(start, end))
	}
}

// ReadRange is like Scan, but stops and returns a *CorruptError if it reads a corrupt block. It
// panics on any other disk error.
func (e *Engine) ReadRange(start, end []byte, fn func(key, value []byte) bool) error {
	// Pebble's pairs are merged with the Raft entries.
	from := positionAtOrAfter(start)
	to := positionsEnd
	if end := effectiveEnd(start, end); end != nil {
		to = positionAtOrAfter(end)
	}
	if !from.less(to) {
		// The range has no Raft entries.
		return scan(e.db, start, end, fn)
	}

	next, done := e.log.iterate(from, to)
	defer done()
	key, value, err := next()
	more := true
	// entriesUpTo visits the entries that precede limit, or all of them if limit is nil.
	entriesUpTo := func(limit []byte) bool {
		for more && err == nil && key != nil {
			precedes := limit == nil || bytes.Compare(key, limit) < 0
			if !precedes {
				break
			}
			more = fn(key, value)
			if more {
				key, value, err = next()
			}
		}
		return more && err == nil
	}
	if !isRaftLogRange(start, end) {
		bad := scan(e.db, start, end, func(k, v []byte) bool {
			more = entriesUpTo(k) && fn(k, v)
			return more
		})
		if bad != nil {
			return bad
		}
	}
	entriesUpTo(nil)
	return err
}

// scan iterates over [start, end) of a database or snapshot.
func scan(from reader, start, end []byte, fn func(key, value []byte) bool) (err error) {
	start, end = iterBounds(start, end)
	it, err := from.(pebble.Reader).NewIter(&pebble.IterOptions{LowerBound: start, UpperBound: end})
	if err != nil {
		return corruptionOrPanic(err, "scan [%x, %x)", start, end)
	}
	// Deferred, so that a crash injected into fn does not leak the iterator. An iterator that hits
	// a corrupt block stops early and reports the error only on Close.
	defer func() {
		bad := it.Close()
		if bad != nil && err == nil {
			err = corruptionOrPanic(bad, "scan from %x", start)
		}
	}()
	for ok := it.First(); ok; ok = it.Next() {
		v, bad := it.ValueAndErr()
		if bad != nil {
			return corruptionOrPanic(bad, "value of %x", it.Key())
		}
		if !fn(it.Key(), v) {
			return nil
		}
	}
	return nil
}

// iterBounds returns the iterator bounds for a scan. A nil upper bound means unbounded.
func iterBounds(start, end []byte) (lower, upper []byte) {
	end = effectiveEnd(start, end)
	if bytes.Compare(start, firstKey) < 0 {
		start = firstKey
	}
	if end != nil && bytes.Compare(start, end) > 0 {
		end = start // Pebble's behavior is undefined for inverted bounds; treat the range as empty.
	}
	return start, end
}

// effectiveEnd returns end if it is not empty, and otherwise the first key after start's key space,
// or nil if there is none.
func effectiveEnd(start, end []byte) []byte {
	if len(end) > 0 {
		return end
	}
	return successor(slices.Clone(start[:min(1, len(start))]))
}

// ReadSizes is like ReadRange, but passes the length of each value instead of the value, and does
// not find Raft entries. It does not fetch the values that Pebble stores apart from their keys.
// readBytes is the number of the value's bytes that the scan has read; see [Meter].
func (e *Engine) ReadSizes(start, end []byte, fn func(key []byte, valueBytes, readBytes int) bool) (err error) {
	start, end = iterBounds(start, end)
	it, err := e.db.(pebble.Reader).NewIter(&pebble.IterOptions{LowerBound: start, UpperBound: end})
	if err != nil {
		return corruptionOrPanic(err, "scan sizes of [%x, %x)", start, end)
	}
	// An iterator that hits a corrupt block stops early and reports the error only on Close.
	defer func() {
		if bad := it.Close(); bad != nil {
			err = corruptionOrPanic(bad, "scan sizes from %x", start)
		}
	}()
	for ok := it.First(); ok; ok = it.Next() {
		value := it.LazyValue()
		readBytes := e.ScanCost(value.Len(), len(value.ValueOrHandle))
		if !fn(it.Key(), value.Len(), readBytes) {
			break
		}
	}
	return nil
}
