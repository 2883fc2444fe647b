package engine

import "github.com/cockroachdb/pebble/v2"

// ReadSizes is like ReadRange, but passes the length of each value instead of the value, and does
// not find Raft entries. It does not fetch the values that Pebble stores apart from their keys.
// readBytes is the number of the value's bytes that the scan has read; on a simulated disk, it is
// always valueBytes, so that it does not depend on flushes.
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
		readBytes := len(value.ValueOrHandle)
		if e.flusher != nil {
			readBytes = value.Len()
		}
		if !fn(it.Key(), value.Len(), readBytes) {
			break
		}
	}
	return nil
}
