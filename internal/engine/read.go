package engine

import (
	"bytes"
	"errors"
	"fmt"
	"slices"

	"github.com/cockroachdb/pebble/v2"
)

// Get returns the value of key and whether there is one. The value is the caller's. It panics if the disk fails: it is
// for data that a node can't run without. Data with other replicas is read with Read.
func (e *Engine) Get(key []byte) (value []byte, ok bool) {
	value, ok, err := e.Read(key)
	if err != nil {
		panic(err)
	}
	return value, ok
}

// Read is Get, but returns a *CorruptError if the block of key is corrupt. Any other failure of the disk is a panic.
func (e *Engine) Read(key []byte) (value []byte, ok bool, err error) {
	if region, index, ok := DecodeRaftLogKey(key); ok {
		return e.log.get(position{region, index})
	}
	v, closer, err := e.db.Get(key)
	if errors.Is(err, pebble.ErrNotFound) {
		return nil, false, nil
	}
	if err != nil {
		return nil, false, failed(err, "get %x", key)
	}
	value = append([]byte{}, v...)
	if err := closer.Close(); err != nil {
		return nil, false, failed(err, "get %x: close", key)
	}
	return value, true, nil
}

// ReadMany calls fn for each of keys, in their order, with what it holds at one moment, the same for all, until fn
// returns false. value is valid during the call only; ok is false for an absent key. Errors are as for Read: no key but
// those is looked for, as an iterator would that seeks an absent one. Raft entries are not found.
func (e *Engine) ReadMany(keys [][]byte, fn func(i int, value []byte, ok bool) bool) error {
	moment := e.View()
	defer moment.Close()
	for i, key := range keys {
		value, closer, err := moment.snap.Get(key)
		if errors.Is(err, pebble.ErrNotFound) {
			if !fn(i, nil, false) {
				return nil
			}
			continue
		}
		if err != nil {
			return failed(err, "get %x", key)
		}
		more := fn(i, value, true)
		if err := closer.Close(); err != nil {
			return failed(err, "get %x: close", key)
		}
		if !more {
			return nil
		}
	}
	return nil
}

// Scan calls fn with the pairs in [start, end) in ascending order of keys, until fn returns false. An empty end is the
// end of the key space that start lies in (see keys.go), or of everything if start is empty too. key and value are
// valid during the call only. Commits made by fn do not show in the scan. It panics if the disk fails; see Get.
func (e *Engine) Scan(start, end []byte, fn func(key, value []byte) bool) {
	if err := e.scan(start, end, false, fn); err != nil {
		panic(err)
	}
}

// ReadRange is Scan, but returns a *CorruptError if it reads a corrupt block; fn has not seen all pairs then. Any other
// failure of the disk is a panic.
func (e *Engine) ReadRange(start, end []byte, fn func(key, value []byte) bool) error {
	return e.scan(start, end, false, fn)
}

// ReverseReadRange is ReadRange in descending order.
//
// At the end Pebble reads the block before start, even if that is a corrupt one that was excised. Then the rest is read
// in ascending order and reversed in memory: a few pairs as a rule, and a whole region at most.
func (e *Engine) ReverseReadRange(start, end []byte, fn func(key, value []byte) bool) error {
	var last []byte
	more := true
	err := e.scan(start, end, true, func(key, value []byte) bool {
		last = append(last[:0], key...)
		more = fn(key, value)
		return more
	})
	var bad *CorruptError
	if !more || !errors.As(err, &bad) || !bad.In.Known() || e.Affects(bad.In, start, end) {
		return err
	}
	if last == nil {
		last = end
	}
	var rest [][2][]byte
	err = e.scan(start, last, false, func(key, value []byte) bool {
		rest = append(rest, [2][]byte{bytes.Clone(key), bytes.Clone(value)})
		return true
	})
	for i := len(rest) - 1; err == nil && i >= 0 && fn(rest[i][0], rest[i][1]); i-- {
	}
	return err
}

// scan walks over [start, end), in Pebble and among the Raft entries.
func (e *Engine) scan(start, end []byte, reverse bool, fn func(key, value []byte) bool) error {
	from, to := positionOf(start), positionsEnd
	if end := orSpaceEnd(start, end); end != nil {
		to = positionOf(end)
	}
	if !from.less(to) {
		return scan(e.db, start, end, reverse, fn)
	}
	next, done := e.log.walk(from, to, reverse)
	defer done()
	key, value, err := next()
	more := true
	// entriesUpTo shows the entries that come before a key, or all.
	entriesUpTo := func(limit []byte) bool {
		for more && err == nil && key != nil && (limit == nil || (bytes.Compare(key, limit) < 0) != reverse) {
			if more = fn(key, value); more {
				key, value, err = next()
			}
		}
		return more && err == nil
	}
	if !onlyEntries(start, end) {
		bad := scan(e.db, start, end, reverse, func(k, v []byte) bool {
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

// scan walks over [start, end) of a database or of a view of one.
func scan(from reader, start, end []byte, reverse bool, fn func(key, value []byte) bool) (err error) {
	start, end = bounds(start, end)
	it, err := from.(pebble.Reader).NewIter(&pebble.IterOptions{LowerBound: start, UpperBound: end})
	if err != nil {
		return failed(err, "scan [%x, %x)", start, end)
	}
	// Deferred, so that a crash injected into fn leaves no iterator behind. An iterator that reads a corrupt block ends
	// early, and reports that only here.
	defer func() {
		bad := it.Close()
		if bad != nil && err == nil {
			err = failed(bad, "scan from %x", start)
		}
	}()
	first, next := it.First, it.Next
	if reverse {
		first, next = it.Last, it.Prev
	}
	for ok := first(); ok; ok = next() {
		v, bad := it.ValueAndErr()
		if bad != nil {
			return failed(bad, "value of %x", it.Key())
		}
		if !fn(it.Key(), v) {
			return nil
		}
	}
	return nil
}

// bounds returns those of a scan. No end is that of everything.
func bounds(start, end []byte) (lower, upper []byte) {
	end = orSpaceEnd(start, end)
	if bytes.Compare(start, firstKey) < 0 {
		start = firstKey
	}
	if end != nil && bytes.Compare(start, end) > 0 {
		end = start // Pebble leaves crossed bounds undefined; here they hold nothing.
	}
	return start, end
}

// CorruptError says that Pebble has found a corrupt block by its checksum.
type CorruptError struct {
	// What was being read, and Pebble's error.
	What  string
	Cause error
	// In is the table, if that is known. The block may lie outside of the range that was read: where a range was
	// deleted, Pebble looks for the end of that range in the tables below. Engine.Harms tells whether it does.
	In Damage
}

// Error implements error.
func (e *CorruptError) Error() string {
	return fmt.Sprintf("engine: %s: the disk does not hold what was written: %v", e.What, e.Cause)
}

// Unwrap returns Pebble's error.
func (e *CorruptError) Unwrap() error { return e.Cause }

// failed classifies an error of Pebble: corruption is returned, since it concerns a known range; any other error is a
// panic.
func failed(err error, what string, args ...any) *CorruptError {
	if pebble.IsCorruptionError(err) {
		return &CorruptError{What: fmt.Sprintf(what, args...), Cause: err, In: damageOf(err)}
	}
	panic(&FailedError{What: fmt.Sprintf(what, args...), Cause: err})
}

// orSpaceEnd returns end, or the end of the key space of start if it is empty, or nil if that has none.
func orSpaceEnd(start, end []byte) []byte {
	if len(end) == 0 {
		return spaceEnd(start)
	}
	return end
}

// spaceEnd returns the first key behind the key space of start, nil if there is none.
func spaceEnd(start []byte) []byte {
	if len(start) == 0 {
		return nil
	}
	return successor(slices.Clone(start[:1]))
}
